//! The kubectl plugin as a library, so that tests can call its commands.

pub mod args;
pub mod bundle;
pub mod client;
pub mod cluster;
mod cluster_objects;
pub mod commands;
mod credentials;
pub mod dashboard_proxy;
pub mod egctl;
pub mod exit;
pub mod input;
pub mod installation;
pub mod offline;
pub mod render;
mod tree;
pub mod tunnel;

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stderr, stdin, stdout};

use crate::exit::{Exit, Failure};
use crate::render::printer::Printer;
use crate::render::style::{Environment, Style};

/// Runs the command that the process's arguments ask for.
pub fn main() -> Exit {
    let environment = Environment::of_process(stdout().is_terminal());
    run(std::env::args_os().collect(), &environment, &mut stdin().lock(), &mut stdout().lock(), &mut stderr())
}

/// Runs the command that `words` ask for (the first is the program's own name).
pub fn run(
    words: Vec<OsString>,
    environment: &Environment,
    stdin: &mut dyn std::io::Read,
    out: &mut dyn Write,
    err: &mut dyn Write,
) -> Exit {
    let program = args::program_name(words.first());
    let notes = egctl::convert(words.clone()).notes;
    let cli = match args::parse(words, program) {
        Ok(cli) => cli,
        Err(error) => return print_usage(&error, environment, out, err),
    };
    let style = Style::resolve(cli.color, environment);
    let mut printer = Printer::new(out, err, style);
    notes.iter().for_each(|note| printer.warning(note));
    match commands::dispatch(cli, program, &mut input::Reader::new(stdin), &mut printer) {
        Ok(exit) => exit,
        Err(Failure::BrokenPipe) => Exit::Success,
        Err(Failure::Message { exit, message, hints, forbidden: _ }) => {
            printer.error(&message, &hints);
            exit
        }
    }
}

/// Prints the argument parser's output: help and version on stdout, usage errors on stderr.
fn print_usage(error: &clap::Error, environment: &Environment, out: &mut dyn Write, err: &mut dyn Write) -> Exit {
    let rendered = error.render();
    let text = if Style::resolve(args::Color::Auto, environment).color {
        rendered.ansi().to_string()
    } else {
        rendered.to_string()
    };
    // Write errors are ignored, since there is nowhere left to report them.
    if error.use_stderr() {
        let _ = err.write_all(text.as_bytes());
        Exit::Usage
    } else {
        let _ = out.write_all(text.as_bytes());
        Exit::Success
    }
}
