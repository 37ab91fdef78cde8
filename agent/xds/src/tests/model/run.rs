//! The steps that a seed chooses.

use std::time::Duration;

use super::delivery::reports_all;
use super::fleet::Version;
use super::random::Random;
use super::serving::Fault;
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
            history,
            position,
            previous: first,
            latest: first,
            is_replica_current: true,
        }
    }

    pub(super) fn take_steps(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        world.publish(self.latest)?;
        if self.random.below(8) > 0 {
            world.run_for(Duration::from_secs(3))?;
        }
        for _ in 0..STEPS {
            self.step(world)?;
        }
        self.update_replica(world)?;
        world.run_for(Duration::from_secs(3))
    }

    /// Corrects the last version's mistake and nothing else, so that a lost change stays lost.
    pub(super) fn finish(&self, world: &mut World<'_>) -> Result<(), Fault> {
        if self.latest.mistake.is_some() {
            world.run_for(Duration::from_secs(20))?;
            world.publish(self.latest.corrected())?;
        }
        world.finish()
    }

    fn step(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        match self.random.below(20) {
            0..5 => self.edit(world),
            5..8 => world.read_responses(self.random.pick(&[1, 1, 2, usize::MAX])),
            8..10 => world.read_requests(self.random.pick(&[1, 1, 2, usize::MAX])),
            10..13 => {
                for _ in 0..=self.random.below(5) {
                    world.read_responses(usize::MAX)?;
                    // The server may respond after each request.
                    for _ in 0..4 {
                        world.read_requests(1)?;
                    }
                }
                Ok(())
            }
            13 => world.catch_up(),
            14 => world.run_for(self.pause()),
            15..18 => {
                if world.lag() > MAX_LAG {
                    world.catch_up()?;
                }
                world.stall(self.pause())
            }
            18 => self.reconnect(world),
            _ => self.update_replica(world),
        }
    }

    fn pause(&mut self) -> Duration {
        Duration::from_millis(self.random.pick(&PAUSES_MS))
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
        world.publish(self.latest)
    }

    /// Moves the proxy to a replica that is current, is one version behind, or has just started.
    fn reconnect(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        // A limit in docs/operating/changes.md: a new stream doesn't learn what the proxy has applied of a rejected response.
        if !reports_all(&world.proxy) {
            return Ok(());
        }
        world.reconnect()?;
        self.is_replica_current = false;
        match self.random.below(4) {
            0 => world.publish(self.previous),
            1 => Ok(()),
            _ => self.update_replica(world),
        }
    }

    fn update_replica(&mut self, world: &mut World<'_>) -> Result<(), Fault> {
        if std::mem::replace(&mut self.is_replica_current, true) {
            return Ok(());
        }
        world.publish(self.latest)
    }
}
