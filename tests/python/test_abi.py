"""The package's declarations against shoal.h, and the search for the library."""

import ctypes
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from common import Case, python
from shoal import __version__, _abi, _library, errors

TOP = Path(__file__).resolve().parents[2]
HEADERS = sorted(TOP.glob("cli/lib/shoal*.h"))
HEADER = re.sub(r"/\*.*?\*/", "", "".join(path.read_text() for path in HEADERS), flags=re.S)
SCALARS = {
    "void": None,
    "bool": ctypes.c_bool,
    "int": ctypes.c_int,
    "int64_t": ctypes.c_int64,
    "size_t": ctypes.c_size_t,
    "uint32_t": ctypes.c_uint32,
    "uint64_t": ctypes.c_uint64,
}


def c_name(struct):
    return "struct shoal" + re.sub("[A-Z]", lambda letter: "_" + letter[0].lower(), struct.__name__)


def assertions():
    for name, value in vars(_abi).items():
        if isinstance(value, int):
            yield f"SHOAL_{name} == {value}u"
        elif isinstance(value, type) and value.__module__ == _abi.__name__:
            struct = c_name(value)
            yield f"sizeof({struct}) == {ctypes.sizeof(value)}"
            for member, _ in value._fields_:
                field = getattr(value, member)
                yield f"offsetof({struct}, {member}) == {field.offset}"
                yield f"sizeof((({struct} *)0)->{member}) == {field.size}"
    for status in errors.BY_STATUS:
        yield f"SHOAL_ERR_{status} < 0"


class Declarations(Case):
    def test_generated_file_is_current(self):
        generated = subprocess.check_output([sys.executable, TOP / "cli/python/generate_abi.py"], text=True)
        self.assertEqual(Path(_abi.__file__).read_text(), generated, "see the first line of _abi.py")

    def test_structs_and_constants(self):
        checks = [f'_Static_assert({check}, "{check}");\n' for check in assertions()]
        self.assertGreater(len(checks), 300)
        arguments = ["cc", "-fsyntax-only", *(f"-include{path}" for path in HEADERS), "-xc", "-"]
        self.assert_prints(subprocess.run(arguments, input="".join(checks), capture_output=True, text=True), "")

    def test_functions(self):
        for name, types in _abi.FUNCTIONS.items():
            result, arguments = re.search(rf"^([\w ]+[ *]){name}\((.*?)\);", HEADER, re.M | re.S).groups()
            declared = [result] + ([] if arguments == "void" else arguments.split(","))
            for declaration, given in zip(declared, types, strict=True):
                with self.subTest(function=name, declaration=declaration):
                    if "*" not in declaration and "[" not in declaration:
                        self.assertIs(given, SCALARS[declaration.split()[0]])
                    elif given not in (ctypes.c_void_p, ctypes.c_char_p):
                        self.check_pointer(declaration, given._type_)

    def check_pointer(self, declaration, target):
        if "**" in declaration:
            self.assertIs(target, ctypes.c_void_p)
        elif "char *const *" in declaration:
            self.assertIs(target, ctypes.c_char_p)
        elif "struct" in declaration:
            self.assertIn(c_name(target) + " *", declaration)
        else:
            self.assertIs(target, SCALARS[declaration.split()[0]])

    def test_release(self):
        project = tomllib.loads((TOP / "cli/python/pyproject.toml").read_text())["project"]
        self.assertEqual(project["version"], __version__)
        self.assertEqual(project["version"], _library.RELEASE_MIN)
        self.assertEqual(project["version"], _library.library().shoal_release().decode())


class Loading(Case):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_missing_library(self):
        result = python("shoal.connect()", SHOAL_LIBRARY=str(self.folder / "none.so"))
        self.assertRegex(result.stderr, "LibraryError: .*none.so.*install the package libshoal0")

    def test_old_library(self):
        old = self.folder / "old.so"
        source = b'const char *shoal_release(void) { return "0.8.10"; }'
        subprocess.run(["cc", "-shared", "-fPIC", "-o", old, "-xc", "-"], input=source, check=True)
        result = python("shoal.connect()", SHOAL_LIBRARY=str(old))
        self.assertRegex(result.stderr, "LibraryError: .*0.8.10 is too old.*install the package libshoal0")

    def test_function_that_the_library_lacks(self):
        old = self.folder / "old.so"
        source = b'const char *shoal_release(void) { return "99.0.0"; }'
        subprocess.run(["cc", "-shared", "-fPIC", "-o", old, "-xc", "-"], input=source, check=True)
        result = python("shoal.connect()", SHOAL_LIBRARY=str(old))
        self.assertRegex(result.stderr, "LibraryError: .*old.so.* shoal_.*install the package libshoal0")

    def test_library_beside_the_program(self):
        for name in ("bin", "lib"):
            (self.folder / name).mkdir()
        (self.folder / "bin/shoal").touch(0o755)
        shutil.copy(os.environ["SHOAL_LIBRARY"], self.folder / "lib/libshoal.so.0")
        result = python("print(shoal.connect().exists('none'))", SHOAL_LIBRARY=None, PATH=str(self.folder / "bin"))
        self.assert_prints(result, "False")
