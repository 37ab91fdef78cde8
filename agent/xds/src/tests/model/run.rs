//! The steps that a seed chooses.

use std::time::Duration;

use super::delivery::reports_all;
use super::fleet::Version;
use super::random::Random;
use super::serving::Fault;
use super::step::{ALL, Step};
use super::trials::TRIALS;
use super::world::World;

/// This many seeds in a row have the same history of versions, and so share their snapshots.
pub(super) const SEEDS_PER_HISTORY: u64 = 500;
const HISTORY_LENGTH: usize = 24;
const STEPS: usize = 16;

/// Around the pause before a slot is reused, a health check, the drain time, the retention and the limit of a hold.
const PAUSES_MS: [u64; 6] = [100, 600, 2_500, 6_000, 9_000, 16_000];
/// The server waits two minutes for a busy proxy. The proxy catches up before that.
const MAX_LAG: Duration = Duration::from_secs(90);

pub(super) struct Run {
    random: Random,
    /// Chooses the trials, which half of the runs have.
    trials: Option<Random>,
    /// Each is an edit of the one before. A run moves forward, goes back, and skips some.
    history: Vec<Version>,
    position: usize,
    previous: Version,
    latest: Version,
    /// Whether the proxy's replica has the latest version.
    is_replica_current: bool,
}

impl Run {
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Random::new(!(seed / SEEDS_PER_HISTORY));
        let mut history = vec![Version::default()];
        while history.len() < HISTORY_LENGTH {
            history.push(history[history.len() - 1].edited(&mut random));
        }
        if seed % 5 == 4 {
            for version in &mut history {
                version.first_tenant = random.below(3);
            }
        }
        let mut random = Random::new(seed);
        let position = random.below(HISTORY_LENGTH);
        let first = history[position].corrected();
        Self {
            random,
            trials: (seed / 4).is_multiple_of(2).then(|| Random::new(seed.rotate_left(32))),
            history,
            position,
            previous: first,
            latest: first,
            is_replica_current: true,
        }
    }

    pub(super) fn take_steps(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        world.take(Step::Publish(self.latest))?;
        if self.random.below(8) > 0 {
            world.take(Step::RunFor(3_000))?;
        }
        for _ in 0..STEPS {
            if let Some(trials) = &mut self.trials
                && trials.below(3) == 0
            {
                world.take(Step::SendTrial(trials.pick(&TRIALS)))?;
            }
            self.step(world)?;
        }
        self.update_replica(world)?;
        world.take(Step::RunFor(3_000))
    }

    /// Corrects the last version's mistake and nothing else, so that a lost change stays lost.
    pub(super) fn finish(&self, world: &mut World<'_>) -> Result<(), Fault> {
        if self.latest.mistake.is_some() {
            world.take(Step::RunFor(20_000))?;
            world.take(Step::Publish(self.latest.corrected()))?;
        }
        world.finish()
    }

    fn step(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        match self.random.below(20) {
            0..5 => self.edit(world),
            5..8 => world.take(Step::ReadResponses(self.random.pick(&[1, 1, 2, ALL]))),
            8..10 => world.take(Step::ReadRequests(self.random.pick(&[1, 1, 2, ALL]))),
            10..13 => {
                for _ in 0..=self.random.below(5) {
                    world.take(Step::ReadResponses(ALL))?;
                    // The server may respond after each request.
                    for _ in 0..4 {
                        world.take(Step::ReadRequests(1))?;
                    }
                }
                Ok(())
            }
            13 => world.take(Step::CatchUp),
            14 => world.take(Step::RunFor(self.random.pick(&PAUSES_MS))),
            15..18 => {
                if world.lag() > MAX_LAG {
                    world.take(Step::CatchUp)?;
                }
                world.take(Step::Stall(self.random.pick(&PAUSES_MS)))
            }
            18 => self.reconnect(world),
            _ => self.update_replica(world),
        }
    }

    fn edit(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        let distance = self.random.pick(&[-2, -1, -1, 1, 1, 1, 2, 5]);
        self.position = (self.position + HISTORY_LENGTH).saturating_add_signed(distance) % HISTORY_LENGTH;
        self.previous = self.latest;
        self.latest = self.history[self.position];
        // A proxy that starts with a mistake has no earlier version to keep.
        if !world.proxy.is_serving() {
            self.latest = self.latest.corrected();
        }
        self.is_replica_current = true;
        world.take(Step::Publish(self.latest))
    }

    /// Moves the proxy to a replica that is current, is one version behind, or has just started.
    fn reconnect(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        // A limit in docs/operating/changes.md: the stream ends before it has repeated the applied part of a rejected response.
        if !reports_all(&world.proxy) {
            return Ok(());
        }
        world.take(Step::Reconnect)?;
        self.is_replica_current = false;
        match self.random.below(4) {
            0 => world.take(Step::Publish(self.previous)),
            1 => Ok(()),
            _ => self.update_replica(world),
        }
    }

    fn update_replica(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        if std::mem::replace(&mut self.is_replica_current, true) {
            return Ok(());
        }
        world.take(Step::Publish(self.latest))
    }
}
