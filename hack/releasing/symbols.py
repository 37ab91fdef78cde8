"""Separates a binary from its symbols, with the objcopy that comes with Rust. It reads every platform's format.

python3 hack/releasing/symbols.py BINARY STRIPPED
"""

import gzip
import os
import subprocess
import sys
import tempfile
from pathlib import Path

ELF = b"\x7fELF"
MACH_O_OR_PE = (b"\xcf\xfa\xed\xfe", b"MZ")


def objcopy(*arguments: str | Path) -> None:
    libraries = Path(subprocess.check_output(["rustc", "--print", "target-libdir"], text=True).strip())
    # The tool does not find the toolchain's LLVM library by itself.
    search = str(libraries.parents[2])
    environment = {**os.environ, "LD_LIBRARY_PATH": search, "DYLD_FALLBACK_LIBRARY_PATH": search}
    subprocess.run([libraries.parent / "bin/rust-objcopy", *arguments], env=environment, check=True)


def strip(binary: Path, name: str, out: Path) -> bytes:
    """Returns `binary` without its symbols, and writes them to `out/NAME.debug.gz`.

    An ELF binary names `NAME.debug`, so backtraces and debuggers use that file if it lies beside the binary.
    For the other formats, the symbol file is the whole binary. A file without a symbol table is returned as it is.
    """
    content = binary.read_bytes()
    if not (content.startswith(MACH_O_OR_PE) or (content.startswith(ELF) and b".symtab\0" in content)):
        return content
    with tempfile.TemporaryDirectory() as work:
        stripped, symbols = Path(work, "stripped"), Path(work, f"{name}.debug")
        if content.startswith(ELF):
            objcopy("--only-keep-debug", binary, symbols)
            objcopy("--strip-all-gnu", f"--add-gnu-debuglink={symbols}", binary, stripped)
        else:
            symbols.write_bytes(content)
            objcopy("--strip-all", binary, stripped)
        (out / f"{symbols.name}.gz").write_bytes(gzip.compress(symbols.read_bytes(), compresslevel=6, mtime=0))
        return stripped.read_bytes()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    objcopy("--strip-all-gnu", *sys.argv[1:])
