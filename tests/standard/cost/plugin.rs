//! The memory that the plugin holds for each route in its files, and what it allocates for each traced request.

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::write;
use gateway_tests::benchmark::{BASE_OBJECTS, endpoint_slice, route, service};
use kubectl_gateway::render::style::Environment;

use crate::counting::{ALLOCATOR, alone};

const ROUTES: usize = 300;

fn heap_bytes() -> usize {
    let stats = ALLOCATOR.stats();
    stats.bytes_allocated.saturating_sub(stats.bytes_deallocated)
}

/// An output that records the largest heap at which something was printed.
#[derive(Default)]
struct Output {
    heap_bytes: usize,
}

impl Write for Output {
    fn write(&mut self, text: &[u8]) -> std::io::Result<usize> {
        self.heap_bytes = self.heap_bytes.max(heap_bytes());
        Ok(text.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Runs the plugin on `folder`, and returns the size of the heap while it printed.
fn run(command: &str, folder: &Path) -> usize {
    let mut words: Vec<OsString> = vec!["kubectl-gateway".into()];
    words.extend(command.split(' ').map(OsString::from));
    words.extend(["-f".into(), folder.into()]);
    let mut output = Output::default();
    let mut errors = Vec::new();
    let environment = Environment::default();
    let exit = kubectl_gateway::run(words, &environment, &mut std::io::empty(), &mut output, &mut errors);
    assert_eq!(exit, Exit::Success, "{}", String::from_utf8_lossy(&errors));
    output.heap_bytes
}

/// By how much `command` grows the heap at most. A sample can miss the peak, but never exceeds it.
fn peak_bytes(command: &str, folder: &Path) -> usize {
    let before = heap_bytes();
    let peak = std::thread::scope(|scope| {
        let plugin = scope.spawn(|| run(command, folder));
        let mut sampled = 0;
        while !plugin.is_finished() {
            sampled = sampled.max(heap_bytes());
            std::thread::sleep(Duration::from_millis(1));
        }
        sampled.max(plugin.join().unwrap())
    });
    peak - before
}

fn write_routes(folder: &Path, routes: usize, route: impl Fn(usize) -> String) {
    let objects: Vec<String> = (0..routes)
        .flat_map(|index| [route(index), service(index), endpoint_slice(index, 0)])
        .collect();
    write(folder, "frame.yaml", &BASE_OBJECTS);
    write(folder, "routes.yaml", &[&objects.join("\n---\n")]);
}

#[test]
fn status_and_explain_of_files_keep_no_parsed_document() {
    let _alone = alone();
    let folder = tempfile::tempdir().unwrap();
    // The first run loads the schemas, which stay.
    write_routes(folder.path(), 1, |index| route(index, "v"));
    run("status -A", folder.path());

    // The parsed documents of one route take 14,000 bytes.
    write_routes(folder.path(), ROUTES, |index| route(index, "v"));
    for (command, limit) in [("status -A", 12_500), ("explain httproute/r0 -n bench", 14_500)] {
        let bytes = peak_bytes(command, folder.path()) / ROUTES;
        println!("{command}: {bytes} bytes for each route");
        assert!(bytes <= limit, "{command}: {bytes} bytes for each route");
    }
}

#[test]
fn further_case_of_a_trace_compiles_no_regular_expression() {
    const EXPRESSIONS: usize = 20;
    let _alone = alone();
    let folder = tempfile::tempdir().unwrap();
    write_routes(folder.path(), EXPRESSIONS, |index| {
        let path = format!(r#""RegularExpression","value":"/r{index}/[a-z]+/.*""#);
        route(index, "v")
            .replace(&format!("r{index}.example.com"), "shop.example.com")
            .replace(r#""PathPrefix","value":"/""#, &path)
    });

    let cases = tempfile::tempdir().unwrap();
    let allocations = |count: usize| {
        let case = "- {request: 'http://shop.example.com/r0/a/b', expect: {route: bench/r0}}\n";
        let path = cases.path().join("cases.yaml");
        std::fs::write(&path, case.repeat(count)).unwrap();
        let before = ALLOCATOR.stats();
        run(&format!("trace --cases {}", path.display()), folder.path());
        (ALLOCATOR.stats() - before).allocations
    };
    // The first run loads the schemas.
    allocations(1);
    let few = allocations(2);
    let for_each_expression = (allocations(12) - few) / 10 / EXPRESSIONS;
    // Compiling one takes several hundred.
    println!("{for_each_expression} allocations for each case and expression");
    assert!(for_each_expression <= 100, "{for_each_expression}");
}
