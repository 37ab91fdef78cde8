//! Finds the culprits in an ordered list of candidates, from whether a proxy accepts selections of them.
//!
//! A culprit is the candidate with which an accepted start of the list becomes a rejected one. It is closed, and the
//! search continues after it. In the end the proxy accepts the whole list with the culprits closed, and has rejected it
//! with any one of them open. Nothing is blamed without that proof.

use std::collections::{BTreeMap, BTreeSet};

use gateway_agent_xds::trial::TrialResult;

use super::candidates::ClosedPart;

/// How one culprit is closed, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CulpritClosing {
    pub(super) part: ClosedPart,
    pub(super) error: String,
}

/// By the index of the candidate.
pub(super) type Culprits = BTreeMap<usize, CulpritClosing>;

/// The candidates of a search, and the proxy that judges them.
pub(super) trait SelectionJudge {
    type Error;

    /// The ways in which the `candidate` can be closed. The first closes the least, and the last is always accepted.
    fn ways_to_close(&self, candidate: usize) -> Vec<ClosedPart>;

    /// The result with only the first `included` candidates, of which `culprits` are closed.
    fn judge(&mut self, included: usize, culprits: &Culprits) -> Result<TrialResult, Self::Error>;
}

/// The culprits among `count` candidates, which are rejected together with `error`. None if the cause is elsewhere. The
/// `likely` ones only shorten the search.
pub(super) fn find_culprits<J: SelectionJudge>(
    judge: &mut J,
    count: usize,
    likely: &BTreeSet<usize>,
    mut error: String,
) -> Result<Culprits, J::Error> {
    let mut cuts: BTreeSet<usize> = likely.iter().flat_map(|index| [*index, index + 1]).collect();
    let mut culprits = Culprits::new();
    let mut accepted = 0;
    loop {
        if accepted == count {
            return Ok(Culprits::new());
        }
        let (culprit, cause) = first_rejected(judge, accepted..count, &cuts, &culprits, error)?;
        if culprit == 0 && judge.judge(0, &culprits)? != TrialResult::Accepted {
            return Ok(Culprits::new());
        }
        close(judge, culprit, cause, &mut culprits)?;

        accepted = culprit + 1;
        // Objects that share a bad Secret or Backend are often neighbors.
        cuts.insert(accepted + 1);
        match judge.judge(count, &culprits)? {
            TrialResult::Accepted => return without_innocent(judge, count, culprits),
            TrialResult::Rejected(next) => error = next,
        }
    }
}

/// The first candidate of `range` with which the list is rejected, and the error. The list is accepted up to the start
/// of the range, and rejected with `error` up to its end. It is cut at `cuts` first.
fn first_rejected<J: SelectionJudge>(
    judge: &mut J,
    mut range: std::ops::Range<usize>,
    cuts: &BTreeSet<usize>,
    culprits: &Culprits,
    mut error: String,
) -> Result<(usize, String), J::Error> {
    while range.len() > 1 {
        let inside: Vec<usize> = cuts.range(range.start + 1..range.end).copied().collect();
        let middle = range.start + range.len() / 2;
        let cut = inside.get(inside.len() / 2).copied().unwrap_or(middle);
        match judge.judge(cut, culprits)? {
            TrialResult::Accepted => range.start = cut,
            TrialResult::Rejected(earlier) => {
                range.end = cut;
                error = earlier;
            }
        }
    }
    Ok((range.start, error))
}

/// Adds `culprit` to `culprits`, closed in the first way that is accepted.
fn close<J: SelectionJudge>(
    judge: &mut J,
    culprit: usize,
    error: String,
    culprits: &mut Culprits,
) -> Result<(), J::Error> {
    let mut parts = judge.ways_to_close(culprit).into_iter().peekable();
    while let Some(part) = parts.next() {
        let error = error.clone();
        culprits.insert(culprit, CulpritClosing { part, error });
        if parts.peek().is_none() || judge.judge(culprit + 1, culprits)? == TrialResult::Accepted {
            break;
        }
    }
    Ok(())
}

/// Drops the candidates that are only rejected without a later one, such as a patch that repairs them.
fn without_innocent<J: SelectionJudge>(
    judge: &mut J,
    count: usize,
    mut culprits: Culprits,
) -> Result<Culprits, J::Error> {
    let suspects: Vec<usize> = culprits.keys().copied().collect();
    for suspect in suspects {
        // Without any culprit, the list is known to be rejected.
        if culprits.len() > 1
            && let Some(closing) = culprits.remove(&suspect)
            && judge.judge(count, &culprits)? != TrialResult::Accepted
        {
            culprits.insert(suspect, closing);
        }
    }
    Ok(culprits)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;

    /// A proxy that rejects a selection if `rejects` says so, given whether a candidate is in it and open.
    struct Model<F> {
        rejects: F,
        trials: usize,
    }

    impl<F: Fn(&dyn Fn(usize) -> bool) -> bool> SelectionJudge for Model<F> {
        type Error = Infallible;

        fn ways_to_close(&self, _: usize) -> Vec<ClosedPart> {
            vec![ClosedPart::Object]
        }

        fn judge(&mut self, included: usize, culprits: &Culprits) -> Result<TrialResult, Infallible> {
            self.trials += 1;
            let is_open = |candidate: usize| candidate < included && !culprits.contains_key(&candidate);
            Ok(if (self.rejects)(&is_open) {
                TrialResult::Rejected("no".to_owned())
            } else {
                TrialResult::Accepted
            })
        }
    }

    /// The culprits, and the number of trials.
    fn search(count: usize, likely: &[usize], rejects: impl Fn(&dyn Fn(usize) -> bool) -> bool) -> (Vec<usize>, usize) {
        let mut model = Model { rejects, trials: 0 };
        let likely = likely.iter().copied().collect();
        let Ok(culprits) = find_culprits(&mut model, count, &likely, "no".to_owned());
        (culprits.into_keys().collect(), model.trials)
    }

    #[test]
    fn every_set_of_bad_candidates_is_found_whichever_are_likely() {
        for bits in 1..64 {
            let bad: Vec<usize> = (0..6).filter(|index| bits & (1 << index) != 0).collect();
            for likely in [&[][..], &[0], &[2, 5]] {
                let (found, _) = search(6, likely, |is_open| bad.iter().any(|index| is_open(*index)));
                assert_eq!(found, bad);
            }
        }
    }

    #[test]
    fn likely_culprit_among_thousands_takes_three_trials() {
        assert_eq!(search(5000, &[77], |is_open| is_open(77)), (vec![77], 3));
    }

    #[test]
    fn later_of_two_candidates_that_only_fail_together_is_blamed() {
        assert_eq!(search(6, &[1], |is_open| is_open(1) && is_open(4)).0, [4]);
    }

    #[test]
    fn candidate_that_a_later_one_repairs_is_not_blamed() {
        let (found, _) = search(8, &[], |is_open| (is_open(1) && !is_open(7)) || is_open(3));
        assert_eq!(found, [3]);
    }

    #[test]
    fn rejection_without_any_candidate_blames_none() {
        for count in [0, 1, 6] {
            assert_eq!(search(count, &[0], |_| true).0, [0; 0]);
        }
    }
}
