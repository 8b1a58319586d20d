"""unit_command.py UNIT_FILE INSTANCE [ENVIRONMENT_FILE]: prints the words of a unit's command as JSON, after systemd's own
code has read the unit and the file, and expanded the variables. It starts no service manager."""
import ctypes
import glob
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile

SKIP = 77
Words = ctypes.POINTER(ctypes.c_char_p)


def to_c(words):
    return (ctypes.c_char_p * (len(words) + 1))(*map(os.fsencode, words), None)


def from_c(words):
    result = []
    while words and words[len(result)] is not None:
        result.append(os.fsdecode(words[len(result)]))
    return result


def load_unit(path, instance):
    """Returns the words of ExecStart= and the assignments of Environment=."""
    with open(path, encoding="utf-8") as source, tempfile.TemporaryDirectory() as directory:
        name = os.path.basename(path).replace("@.", f"@{instance}.")
        with open(f"{directory}/{name}", "w", encoding="utf-8") as copy:  # The program must exist.
            copy.write(re.sub(r"(?m)^ExecStart=(env )?\S*shoal ", "ExecStart=/bin/true ", source.read()))
        dump = subprocess.run(["systemd-analyze", "verify", "--man=no", f"{directory}/{name}"], check=True, text=True,
                              env={**os.environ, "SYSTEMD_LOG_LEVEL": "debug"}, capture_output=True).stdout
    line = re.search(r"-> ExecStart:\n\s*Command Line: (.*)", dump)[1]
    words = [word.replace("\\$", "$") for word in shlex.split(line)]
    return words[1:], re.findall(r"(?m)^\s*Environment: (.*)", dump)


def main():
    libraries = glob.glob("/usr/lib/*/systemd/libsystemd-shared-*.so")
    libraries += glob.glob("/usr/lib*/systemd/libsystemd-shared-*.so")
    if not libraries:
        sys.exit(SKIP)
    systemd = ctypes.CDLL(libraries[0])
    words, variables = load_unit(sys.argv[1], sys.argv[2])
    if len(sys.argv) > 3:
        assigned = Words()
        assert systemd.load_env_file(None, os.fsencode(sys.argv[3]), ctypes.byref(assigned)) >= 0
        variables += from_c(assigned)  # The last assignment counts.
    expanded = Words()
    if int(re.search(r"shared-(\d+)", libraries[0])[1]) >= 254:
        assert systemd.replace_env_argv(to_c(words), to_c(variables), ctypes.byref(expanded), None, None) >= 0
    else:
        systemd.replace_env_argv.restype = Words
        expanded = systemd.replace_env_argv(to_c(words), to_c(variables))
    print(json.dumps(from_c(expanded)))


main()
