"""Runs released_api.py on a small workspace."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().with_name("released_api.py")

ITEMS = """
pub mod routes {
    mod inner {
        #[derive(Clone)]
        pub struct Route { pub port: u16 }
    }
    pub use inner::Route;
    pub enum Cause { Reset, Status { code: u16 } }
    pub struct Weight(pub u8);
    pub struct Table { size: usize }
    pub type Checked<T, E = Cause> = Result<T, E>;
    pub trait Named { fn name(&self) -> &str; }
    impl Route { pub fn new(port: u16) -> Self { Self { port } } }
    pub struct Series<'i, V> { pub values: &'i [V] }
    impl<V: Copy> Series<'_, V> { pub fn first(&self) -> Option<V> { None } }
    impl<'i> Series<'i, u8> { pub fn bytes(&self) -> &'i [u8] { self.values } }
    pub struct Pair<'a, 'b>(pub &'a u8, pub &'b u8);
    impl Pair<'_, '_> { pub fn copy(&self) -> Self { todo!() } }
    impl Default for Pair<'_, '_> { fn default() -> Self { todo!() } }
    pub fn pick<A, B>(first: A, second: B) -> A { todo!() }
    pub struct Shared(std::sync::Arc<u8>);
    pub fn check(route: &Route, more: impl Into<Route>) -> Checked<u8> { todo!() }
}
pub fn routes() {}
#[macro_export]
macro_rules! route { () => {} }
"""
OLD_NAMES = """
pub use SOURCE::*;
pub mod routes {
    pub use SOURCE::routes::*;
    #[deprecated] #[doc(hidden)] pub type Way = Route;
    #[deprecated] #[doc(hidden)] pub use self::check as judge;
}
"""
# Each crate depends on the one before it.
RELEASED = {
    "model": ITEMS + "pub mod aliases {" + OLD_NAMES.replace("SOURCE", "crate") + "}",
    "middle": "pub use model::aliases as api;",
    "facade": "pub use middle::*;",
}
FOLDED = {"moved": ITEMS, "facade": "pub mod api {" + OLD_NAMES.replace("SOURCE", "moved") + "}"}


def write_workspace(root: Path, crates: dict[str, str]) -> None:
    (root / "Cargo.toml").write_text(f'[workspace]\nresolver = "3"\nmembers = {list(crates)}\n')
    dependency = ""
    for name, code in crates.items():
        (root / name / "src").mkdir(parents=True, exist_ok=True)
        (root / name / "src/lib.rs").write_text(code)
        manifest = f'[package]\nname = "{name}"\nedition = "2024"\n[dependencies]\n{dependency}'
        (root / name / "Cargo.toml").write_text(manifest)
        dependency = f'{name}.path = "../{name}"\n'
    subprocess.run(["cargo", "generate-lockfile", "--quiet", "--offline"], cwd=root, check=True)


def compare(crates: dict[str, str], edits: dict[str, str]) -> subprocess.CompletedProcess[str]:
    for old, new in edits.items():
        crates = {name: code.replace(old, new) for name, code in crates.items()}
    with tempfile.TemporaryDirectory() as temporary:
        root = Path(temporary)
        env = {**os.environ, "CARGO_TARGET_DIR": str(root / "target"), "GIT_CONFIG_GLOBAL": os.devnull}
        write_workspace(root, RELEASED)
        (root / ".gitignore").write_text("target\n")
        for command in ("init -q", "add .", "-c user.name=test -c user.email=test@example.com commit -qm release"):
            subprocess.run(["git", *command.split()], cwd=root, env=env, check=True)
        write_workspace(root, crates)
        return subprocess.run([SCRIPT, "facade", "HEAD"], cwd=root, env=env, capture_output=True, text=True)


class ReleasedApi(unittest.TestCase):
    def test_moves_aliases_and_additions_are_no_breaks(self) -> None:
        edits = {
            "inner": "other",
            "pub enum Cause": "pub type Cause = Reason; pub enum Reason",
            "size: usize": "size: usize, used: usize",
            "Checked<u8>": "Result<u8, Reason>",
            "more: impl Into<Route>": "renamed: impl Into<self::Route>",
            "-> Self { Self": "-> Route { Self",
            "derive(Clone)": "derive(Clone, Debug)",
        }
        result = compare(FOLDED, edits)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_hidden_types_and_renamed_parameters_are_no_breaks(self) -> None:
        edits = {
            "pub struct Shared": "#[doc(hidden)] pub struct Shared",
            "'i": "'values",
            "impl<V: Copy> Series<'_, V>": "impl<'s, W: Copy> Series<'s, W>",
            "Option<V>": "Option<W>",
            "impl Pair<'_, '_>": "impl<'b, 'a> Pair<'a, 'b>",
            "<A, B>(first: A, second: B) -> A": "<X, Y>(first: X, second: Y) -> X",
        }
        result = compare(RELEASED, edits)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_each_break_is_reported(self) -> None:
        cases = [
            ("as judge", "as other", "api::routes::judge: no longer exported"),
            ("pub fn routes", "fn routes", "api::routes: no longer exported"),
            ("Way = Route", "Way = Table", "Way (type): changed"),
            ("pub port: u16", "pub port: u16, pub host: u8", "Route, its complete list of public fields: changed"),
            ("Self { Self { port } }", "Option<Self> { None }", "Route::new: changed"),
            ("(pub u8)", "(pub u8, u8)", "Weight, its complete list of public fields: removed"),
            ("Reset,", "Reset, Timeout,", "Cause, its complete list of variants: changed"),
            ("code: u16", "code: u32", "Cause::Status.code: changed"),
            ("&Route", "&mut Route", "check (value): changed"),
            ("#[derive(Clone)]", "", "Clone for api::routes::Route: removed"),
            ("size: usize", "size: *const u8", "Send for api::routes::Table: removed"),
            ("-> &str;", "-> &str; fn kind(&self);", "Named, its required items: changed"),
            (
                "pub struct Shared(std::sync::Arc<u8>)",
                "#[doc(hidden)] pub struct Shared(std::rc::Rc<u8>)",
                "Send for api::routes::Shared: removed",
            ),
            ("V: Copy", "V: Copy + Ord", "Series<'0, T0>::first: changed"),
            ("-> &'i [u8]", "-> &[u8]", "Series<'0, u8>::bytes: changed"),
            ("impl Pair<'_, '_>", "impl<'a> Pair<'a, 'a>", "Pair<'0, '1>::copy: removed"),
            ("for Pair<'_, '_>", "for Pair<'_, 'static>", "Default for api::routes::Pair<'0, '1>: removed"),
            ("second: B) -> A", "second: B) -> B", "pick (value): changed"),
        ]
        result = compare(RELEASED, {old: new for old, new, _ in cases})
        self.assertEqual(result.returncode, 1)
        for _, _, expected in cases:
            self.assertIn(expected, result.stdout, result.stderr)


if __name__ == "__main__":
    unittest.main()
