//! In standalone mode, keeps a copy of the history in the state directory for the next agent.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_history::keeper::HistoryKeeper;
use gateway_agent_history::request_log::roster::Departures;
use gateway_agent_support::program::private_files::private_folder;
use gateway_errors::error_text;
use tracing::warn;

const FOLDER: &str = "history";
const FILE: &str = "checkpoint";

/// The pause between two checkpoints grows with their size, so that they write this many bytes a second.
const BYTES_PER_SECOND: u64 = 20_000;
const MIN_PAUSE: Duration = Duration::from_secs(10);
const MAX_PAUSE: Duration = Duration::from_mins(5);

/// The file and its source. Clones write one after the other.
#[derive(Clone, Debug)]
pub struct HistoryCheckpoint {
    keeper: HistoryKeeper,
    folder: PathBuf,
    writing: Arc<Mutex<()>>,
}

impl HistoryCheckpoint {
    /// Gives `keeper` the history that an earlier agent left in `state_dir`.
    pub fn restore(keeper: HistoryKeeper, state_dir: &Path) -> Self {
        let folder = state_dir.join(FOLDER);
        let path = folder.join(FILE);
        if let Err(error) = File::open(&path).and_then(|file| keeper.restore(BufReader::new(file)))
            && error.kind() != io::ErrorKind::NotFound
        {
            warn!(file = %path.display(), %error, "can't read the saved history; earlier traffic is missing, and the file will be replaced");
        }
        Self {
            keeper,
            folder,
            writing: Arc::default(),
        }
    }

    /// Saves the history for ever, while it changes.
    pub async fn run(self) {
        let mut saved = Instant::now();
        let mut pause = MIN_PAUSE;
        loop {
            tokio::time::sleep(pause).await;
            self.keeper.drop_aged(SystemTime::now());
            if self.keeper.has_changed_since(saved) {
                saved = Instant::now();
                let bytes = self.save().await.unwrap_or(u64::MAX);
                pause = Duration::from_secs(bytes / BYTES_PER_SECOND).clamp(MIN_PAUSE, MAX_PAUSE);
            }
        }
    }

    /// Saves the history, and returns its size. It logs a failure.
    pub async fn save(&self) -> Option<u64> {
        let this = self.clone();
        let writing = tokio::task::spawn_blocking(move || this.write());
        match writing.await.unwrap_or_else(|panic| Err(panic.into())) {
            Ok(bytes) => Some(bytes),
            Err(error) => {
                warn!(directory = %self.folder.display(), error = error_text(&*error), "can't save the history; a restart will lose it");
                None
            }
        }
    }

    fn write(&self) -> anyhow::Result<u64> {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        private_folder(&self.folder)?;
        let unfinished = self.folder.join(format!(".{FILE}.new"));
        let mut output = BufWriter::with_capacity(1 << 18, File::create(&unfinished)?);
        self.keeper
            .write(Departures::new(), Instant::now(), SystemTime::now(), &mut output)?;
        output.flush()?;
        std::fs::rename(unfinished, self.folder.join(FILE))?;
        Ok(output.get_ref().metadata()?.len())
    }
}
