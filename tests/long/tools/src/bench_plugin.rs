//! How the plugin's time and memory grow with the number of routes in its input.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::ensure;
use gateway_tests::agent::write;
use gateway_tests::benchmark::{BASE_OBJECTS, endpoint_slice, route, service};

use crate::process::{Process, binary};

const SMALL: usize = 5_000;
const LARGE: usize = 50_000;
const ROUTES_PER_FILE: usize = 1_000;

pub(crate) fn run() -> anyhow::Result<()> {
    let small = tempfile::tempdir()?;
    let large = tempfile::tempdir()?;
    write_routes(small.path(), SMALL);
    write_routes(large.path(), LARGE);
    println!(
        "\n{:<20} {:>7} {:>10} {:>10} {:>12}",
        "plugin command", "routes", "wall time", "CPU time", "peak memory"
    );
    for words in ["translate --to=xds", "status -A"] {
        let few = measure(words, small.path())?;
        let many = measure(words, large.path())?;
        for (routes, [wall, cpu, peak]) in [(SMALL, few), (LARGE, many)] {
            println!("{words:<20} {routes:>7} {wall:>8.2} s {cpu:>8.2} s {peak:>8.0} MiB");
        }
        let [wall, cpu, peak] = [many[0] / few[0], many[1] / few[1], many[2] / few[2]];
        println!(
            "{:<20} {:>6}x {wall:>9.1}x {cpu:>9.1}x {peak:>11.1}x",
            "  growth",
            LARGE / SMALL
        );
    }
    Ok(())
}

/// Writes routes, each with a Service and an EndpointSlice. The slice of route 0 is alone in `slice.yaml`.
pub(crate) fn write_routes(folder: &Path, routes: usize) {
    write(folder, "frame.yaml", &BASE_OBJECTS);
    write(folder, "first.yaml", &[&route(0, "v"), &service(0)]);
    write(folder, "slice.yaml", &[&endpoint_slice(0, 0)]);
    for first in (1..routes).step_by(ROUTES_PER_FILE) {
        let indexes = first..routes.min(first + ROUTES_PER_FILE);
        let documents: Vec<String> = indexes
            .flat_map(|index| [route(index, "v"), service(index), endpoint_slice(index, 0)])
            .collect();
        write(folder, &format!("routes-{first}.yaml"), &[&documents.join("\n---\n")]);
    }
}

/// The wall time and CPU time in seconds, and the peak memory in MiB, of one command.
fn measure(words: &str, folder: &Path) -> anyhow::Result<[f64; 3]> {
    let this = Process::from_id(std::process::id());
    let errors = tempfile::NamedTempFile::new()?;
    let mut command = Command::new(binary("kubectl-gateway")?);
    command
        .args(words.split(' '))
        .arg("-f")
        .arg(folder)
        .stdout(Stdio::null())
        .stderr(errors.reopen()?);
    let before = this.cpu_of_children()?;
    let started = Instant::now();
    let mut child = command.spawn()?;
    let plugin = Process::from_id(child.id());
    let mut peak = 0.0;
    let status = loop {
        // The kernel reports the peak only while the process runs.
        peak = plugin.peak().unwrap_or(peak);
        if let Some(status) = child.try_wait()? {
            break status;
        }
        std::thread::sleep(Duration::from_millis(2));
    };
    ensure!(
        status.success(),
        "`{words}` failed ({status}): {}",
        std::fs::read_to_string(errors.path())?
    );
    Ok([
        started.elapsed().as_secs_f64(),
        (this.cpu_of_children()? - before) / 1e3,
        peak,
    ])
}
