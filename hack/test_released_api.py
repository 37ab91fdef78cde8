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
            "-> Self": "-> Route",
            "derive(Clone)": "derive(Clone, Debug)",
        }
        result = compare(FOLDED, edits)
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
        ]
        result = compare(RELEASED, {old: new for old, new, _ in cases})
        self.assertEqual(result.returncode, 1)
        for _, _, expected in cases:
            self.assertIn(expected, result.stdout, result.stderr)


if __name__ == "__main__":
    unittest.main()
