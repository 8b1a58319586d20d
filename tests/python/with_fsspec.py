"""The fsspec file system, under fsspec's own suite and with pyarrow. tests/e2e/test_slow_python.sh runs it in pytest."""

import asyncio
import contextlib
import gc
import gzip
import json
import os
import pickle
import re
import secrets
import stat
import subprocess
from pathlib import Path
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import boto3
import fsspec
import pandas
import polars
import pyarrow
import pyarrow.dataset
import pyarrow.fs
import pyarrow.parquet
import pytest
import shoal
import zarr
from common import MIB, WORK, command, frozen_node, python, received_bytes, remote_credentials
from fsspec.tests import abstract


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self):
        return fsspec.filesystem("shoal")

    @pytest.fixture
    def fs_path(self):
        return f"fsspec/{secrets.token_hex(8)}"


class TestAbstract(
    abstract.AbstractCopyTests,
    abstract.AbstractGetTests,
    abstract.AbstractPutTests,
    abstract.AbstractOpenTests,
    abstract.AbstractPipeTests,
    Fixtures,
):
    pass


class TestShoal(Fixtures):
    def test_transaction(self, fs, fs_path):
        with pytest.raises(KeyError), fs.transaction:
            fs.pipe(f"{fs_path}/discarded", b"0")
            raise KeyError
        with fs.transaction:
            fs.pipe(f"{fs_path}/a", b"")
            with fs.open(f"{fs_path}/b", "w") as file:
                file.write("2")
            assert not fs.exists(fs_path)
        assert fs.cat(f"{fs_path}/*") == {f"{fs_path}/a": b"", f"{fs_path}/b": b"2"}

    def test_a_subclass_sees_each_file_once(self, fs, fs_path, tmp_path):
        def recorded(method):
            def override(self, path, *arguments, **options):
                calls.append((method, os.path.basename(path)))
                return getattr(type(fs), method)(self, path, *arguments, **options)

            return override

        methods, calls = ("pipe_file", "cat_file", "get_file", "put_file", "cp_file", "rm_file", "info"), []
        own = type("Subclass", (type(fs),), {method: recorded(method) for method in methods})()
        files = {f"{fs_path}/in/a": b"1", f"{fs_path}/in/b": b"2"}
        for method, call in (
            ("pipe_file", lambda: own.pipe(files)),
            ("cat_file", lambda: own.cat(list(files))),
            ("cat_file", lambda: own.cat_ranges(list(files), 0, 1)),
            ("get_file", lambda: own.get(f"{fs_path}/in", str(tmp_path / "out"), recursive=True)),
            ("put_file", lambda: own.put(str(tmp_path / "out"), f"{fs_path}/put", recursive=True)),
            ("cp_file", lambda: own.copy(f"{fs_path}/put", f"{fs_path}/copy", recursive=True)),
            ("cp_file", lambda: own.mv(f"{fs_path}/copy", f"{fs_path}/moved", recursive=True)),
            ("rm_file", lambda: own.rm(f"{fs_path}/put", recursive=True)),
            ("info", lambda: list(map(own.exists, files))),
        ):
            calls.clear()
            call()
            assert sorted(name for called, name in calls if called == method and name in ("a", "b")) == ["a", "b"]
        assert fs.find(fs_path) == [f"{fs_path}/{folder}/{name}" for folder in ("in", "moved") for name in "ab"]

    def test_a_subclass_converts_the_content_of_many_files(self, fs, fs_path):
        class Json(type(fs)):
            def pipe_file(self, path, value, **options):
                super().pipe_file(path, json.dumps(value), **options)

            def cat_file(self, path, **options):
                return json.loads(super().cat_file(path, **options))

        files = {f"{fs_path}/a": [1], f"{fs_path}/b": {"c": 2}}
        Json().pipe(files)
        assert Json().cat(f"{fs_path}/*") == files and Json().cat(f"{fs_path}/a") == [1]

    def test_many_files_report_their_progress(self, fs, fs_path, tmp_path):
        class Recorder(fsspec.Callback):
            def branched(self, path_1, path_2, **_):
                return children.setdefault(os.path.basename(path_2), fsspec.Callback())

        files = {f"{fs_path}/in/{n % 5}/file{n}": os.urandom(n) for n in range(300)}
        fs.pipe(files)
        for copy, operands in (
            (fs.get, (f"{fs_path}/in", str(tmp_path / "out"))),
            (fs.put, (str(tmp_path / "out"), f"{fs_path}/again")),
        ):
            children, callback = {}, Recorder()
            copy(*operands, recursive=True, callback=callback)
            assert callback.size == callback.value == len(files) + 6
            assert all(children[f"file{n}"].size == children[f"file{n}"].value == n for n in range(300))
        fs.copy(f"{fs_path}/again", f"{fs_path}/copy", recursive=True)
        fs.rm([f"{fs_path}/in", f"{fs_path}/again"], recursive=True)
        fs.mv(f"{fs_path}/copy", f"{fs_path}/in", recursive=True)
        assert fs.ls(fs_path, detail=False) == [f"{fs_path}/in"]
        assert fs.cat(list(files)) == files

    def test_a_callback_can_refuse_a_file(self, fs, fs_path, tmp_path):
        (tmp_path / "file").touch()
        with pytest.raises(KeyError):
            fs.put(f"{tmp_path}/*", f"{fs_path}/", callback=mock.Mock(**{"branched.side_effect": KeyError}))
        assert not fs.exists(fs_path)

    def test_a_pattern_with_a_folder_removes_nothing_unless_recursive(self, fs, fs_path):
        fs.pipe(files := {f"{fs_path}/{name}": b"" for name in ("a", "folder/b", "z")})
        with pytest.raises(IsADirectoryError):
            fs.rm(f"{fs_path}/*")
        assert fs.find(fs_path) == list(files)

    def test_the_last_source_of_a_target_wins(self, fs, fs_path, tmp_path):
        large, small, target = tmp_path / "large", tmp_path / "small", f"{fs_path}/target"
        large.write_bytes(os.urandom(2 * MIB))
        small.write_bytes(b"last")
        fs.put([str(large), str(small), str(large)], [target, target, f"{fs_path}/large"])
        fs.get([f"{fs_path}/large", target], [str(large)] * 2)
        assert fs.cat(target) == large.read_bytes() == b"last"

    def test_cat_of_many_files_reports_each_error(self, fs, fs_path):
        present, missing = f"{fs_path}/present", f"{fs_path}/missing"
        fs.pipe(present, b"content")
        assert fs.cat([present, missing], on_error="omit", start=1, end=-1, max_gap=None) == {present: b"onten"}
        assert isinstance(fs.cat([present, missing], on_error="return")[missing], FileNotFoundError)
        with pytest.raises(FileNotFoundError):
            fs.cat([present, missing])

    def test_a_nested_transaction_joins_the_outer_one(self, fs, fs_path):
        with pytest.raises(KeyError), fs.transaction:
            with fs.transaction:
                fs.pipe(f"{fs_path}/discarded", b"")
            raise KeyError
        with fs.transaction:
            fs.pipe(f"{fs_path}/a", b"")
            with fs.transaction:
                fs.pipe(f"{fs_path}/b", b"")
            with pytest.raises(KeyError), fs.transaction:
                fs.pipe(f"{fs_path}/failed", b"")
                raise KeyError
            fs.pipe(f"{fs_path}/c", b"")
            assert not fs.exists(fs_path)
        assert fs.find(fs_path) == [f"{fs_path}/{name}" for name in "abc"]

    def test_another_thread_cannot_join_a_transaction(self, fs_path):
        fs = fsspec.filesystem("shoal", skip_instance_cache=True)
        with fs.transaction, ThreadPoolExecutor() as pool:
            pool.submit(fs.pipe, fs_path, b"new").result()
            error = pool.submit(fs.transaction.__enter__).exception()
        assert fs.cat(fs_path) == b"new"
        assert isinstance(error, shoal.InvalidError)

    def test_tasks_need_their_own_transactions(self, fs_path):
        async def write(fs, name):
            with fs.transaction:
                fs.pipe(f"{fs_path}/{name}", b"")
                await asyncio.sleep(0)
            return fs.exists(f"{fs_path}/{name}")

        async def write_all():
            shared, own = (fsspec.filesystem("shoal", skip_instance_cache=True) for _ in range(2))
            return await asyncio.gather(write(shared, "a"), write(shared, "b"), write(own, "c"), return_exceptions=True)

        first, second, third = asyncio.run(write_all())
        assert (first, type(second), third) == (True, shoal.InvalidError, True)

    def test_a_transaction_discards_the_partial_files_of_pandas(self, fs, fs_path):
        fs.pipe(fs_path, b"old")
        frame = pandas.DataFrame({"time": [pandas.Timestamp("2026", tz="UTC")], "empty": [{}]})
        for write in (frame.to_excel, frame.to_parquet):
            with pytest.raises((ValueError, NotImplementedError)), fsspec.filesystem("shoal").transaction:
                write(f"shoal://{fs_path}")
            assert fs.cat(fs_path) == b"old"

    @pytest.mark.filterwarnings("ignore:.*closed during a")
    @pytest.mark.parametrize("suffix", ["xlsx", "parquet"])
    def test_a_failure_of_pandas_keeps_the_old_file(self, fs, fs_path, suffix):
        fs.pipe(name := f"{fs_path}.{suffix}", b"old")
        frame = pandas.DataFrame({"time": [pandas.Timestamp("2026", tz="UTC")], "empty": [{}]})
        write = frame.to_excel if suffix == "xlsx" else frame.to_parquet
        with pytest.raises((ValueError, NotImplementedError), match="timezones|no child field"):
            write(f"shoal://{name}")
        gc.collect()
        assert fs.cat(name) == b"old"

    @pytest.mark.filterwarnings("ignore:.*closed during a KeyError")
    @pytest.mark.parametrize("layer", ["simplecache", "filecache"])
    def test_a_cache_stores_no_partial_file(self, fs, fs_path, layer):
        def write(content):
            with fsspec.open(url, "wb") as file:
                file.write(content)

        fs.pipe(fs_path, b"old")
        url = f"{layer}::shoal://{fs_path}"
        with pytest.raises(KeyError), fsspec.open(url, "wb") as file:
            file.write(b"partial")
            raise KeyError
        with pytest.raises(KeyError), contextlib.ExitStack() as stack:
            stack.enter_context(fsspec.open(url, "wb")).write(b"partial")
            raise KeyError
        with fsspec.open(url) as file:
            assert file.read() == fs.cat(fs_path) == b"old"
        with pytest.raises(KeyError), contextlib.ExitStack() as stack:
            stack.callback(write, b"whole")
            raise KeyError
        assert fs.cat(fs_path) == b"whole"
        with pytest.raises(SystemExit), fsspec.open(url, "wb") as file:
            file.write(b"before a successful exit")
            raise SystemExit(0)
        assert fs.cat(fs_path) == b"before a successful exit"

    @pytest.mark.filterwarnings("ignore:.*closed during a KeyError")
    def test_a_cache_stores_none_of_several_partial_files(self, fs, fs_path):
        fs.pipe(old := {f"{fs_path}/0": b"old", f"{fs_path}/1": b"old"})
        with pytest.raises(KeyError), fsspec.open_files(f"simplecache::shoal://{fs_path}/*", "wb", num=2) as files:
            files[0].write(b"partial")
            raise KeyError
        assert fs.cat(fs.find(fs_path)) == old

    def test_a_put_during_an_error_keeps_its_local_file(self, fs, fs_path, tmp_path):
        (path := tmp_path / "log").write_bytes(b"log")
        with pytest.raises(KeyError), contextlib.ExitStack() as stack:
            stack.callback(fs.put, str(path), fs_path)
            raise KeyError
        assert fs.cat(fs_path) == path.read_bytes() == b"log"

    def test_only_the_stack_shows_that_a_parquet_writer_has_failed_to_begin(self, fs, fs_path):
        """If the first check fails, pyarrow has renamed the method. If the second does, the guard is obsolete."""

        def content_after_failure():
            fs.pipe(fs_path, b"old")
            with pytest.raises(NotImplementedError, match="no child field"):
                pyarrow.parquet.write_table(pyarrow.table({"empty": [{}]}), fs_path, filesystem=fs)
            gc.collect()
            return fs.cat(fs_path)

        assert content_after_failure() == b"old"
        with mock.patch("shoal._fsspec_files.is_called_by", return_value=False):
            assert content_after_failure() != b"old"

    def test_a_program_may_close_a_parquet_file_after_an_error(self, fs, fs_path):
        table = pyarrow.table({"a": [1]})
        writer = pyarrow.parquet.ParquetWriter(fs_path, table.schema, filesystem=fs)
        with pytest.raises(KeyError):
            try:
                writer.write_table(table)
                raise KeyError
            finally:
                writer.close()
        assert pyarrow.parquet.read_table(fs_path, filesystem=fs) == table

    def test_a_failed_write_discards_its_transaction(self, fs, fs_path):
        with pytest.raises(shoal.InvalidError, match="not stored"), fs.transaction:
            fs.pipe(f"{fs_path}/whole", b"1")
            with pytest.raises(TypeError):
                fs.open(f"{fs_path}/failed", "wb").write("text")
        assert not fs.exists(fs_path)
        fs.pipe(fs_path, b"later")
        assert fs.cat(fs_path) == b"later"

    @pytest.mark.filterwarnings("ignore:.*closed during a KeyError")
    def test_a_file_is_stored_whole_or_not_at_all(self, fs, fs_path):
        for opener in (fs.open, fsspec.open):
            for mode, compression in (("wb", None), ("wt", None), ("wb", "gzip"), ("wt", "gzip"), ("ab", None)):
                name, content = f"shoal://{fs_path}/{secrets.token_hex(4)}", b"new" if "b" in mode else "new"
                fs.pipe(name, b"old")
                with pytest.raises(KeyError), opener(name, mode, compression=compression) as file:
                    file.write(content)
                    raise KeyError
                del file
                assert fs.cat(name) == b"old", (opener, mode, compression)
                with opener(name, mode, compression=compression) as file:
                    file.write(content)
                stored = gzip.decompress(fs.cat(name)) if compression else fs.cat(name)
                assert stored == (b"oldnew" if mode == "ab" else b"new"), (opener, mode, compression)

    def test_ranges(self, fs, fs_path):
        fs.pipe(fs_path, b"0123456789")
        ranges = [(2, 4), (-3, None), (None, -8), (5, 2), (20, 30), (-20, 1)]
        got = fs.cat_ranges([fs_path] * len(ranges), *zip(*ranges))
        assert got == [b"0123456789"[start:end] for start, end in ranges]
        assert isinstance(fs.cat_ranges([f"{fs_path}x"], 0, 1)[0], FileNotFoundError)
        with fs.open(fs_path) as file:
            file.seek(7)
            assert pickle.loads(pickle.dumps(file)).read() == b"789"

    def test_moves_lose_nothing(self, fs, fs_path):
        fs.pipe(f"{fs_path}/d/file", b"1")
        fs.mv(f"shoal://{fs_path}/d/file", f"{fs_path}/d/")
        fs.mv(f"{fs_path}/d", f"{fs_path}/d/inner", recursive=True)
        assert fs.find(fs_path) == [f"{fs_path}/d/inner/file"]
        with pytest.raises(IsADirectoryError):
            fs.rm(f"{fs_path}/d")

    def test_no_source_is_overwritten(self, fs, fs_path):
        files = {f"{fs_path}/d/a": b"new", f"{fs_path}/d/old/a": b"old"}
        fs.pipe(files)
        for change in (fs.mv, fs.cp):
            with pytest.raises(shoal.InvalidError, match="both a source"):
                change(f"{fs_path}/d/", f"{fs_path}/d/old/", recursive=True)
        with pytest.raises(shoal.InvalidError, match="several sources"):
            fs.mv(list(files), f"{fs_path}/e/")
        assert fs.cat(fs.find(fs_path)) == files

    @pytest.mark.parametrize("folder", ["run[1]", "run?", "run*"])
    def test_a_stored_name_is_no_pattern(self, fs, fs_path, folder):
        own, others = f"{fs_path}/{folder}", {f"{fs_path}/run1/a": b"other", f"{fs_path}/run1/b": b"other"}
        fs.pipe({f"{own}/a": b"own", f"{own}/d/c": b"own", f"{own}/e": b"own", **others})
        assert fs.cat(f"{own}/a") == b"own"
        assert (fs.glob(own), fs.glob(f"{own}/*/"), fs.glob(f"{own}/**/c")) == ([own], [f"{own}/d"], [f"{own}/d/c"])
        with pytest.raises(FileNotFoundError):  # zarr removes chunks that may not exist
            fs.rm(f"{own}/b")
        fs.rm(f"{own}/a*")
        assert fs.find(own) == [f"{own}/d/c", f"{own}/e"]
        pyarrow.fs.PyFileSystem(pyarrow.fs.FSSpecHandler(fs)).delete_dir_contents(own)
        assert fs.cat(fs.find(fs_path)) == others

    @pytest.mark.parametrize("method", ["cp", "mv", "get"])
    @pytest.mark.parametrize("target", ["new", "new/", "old"])
    @pytest.mark.parametrize(("source", "depth"), [("/a", None), ("", None), ("/", None), ("", 1)])
    def test_a_stored_name_is_copied_like_any_other(self, fs, fs_path, tmp_path, method, target, source, depth):
        results = []
        for n, folder in enumerate(["run2", "run[1]"]):
            top, local = f"{fs_path}/{n}", tmp_path / str(n)
            fs.pipe({f"{top}/{name}": b"" for name in (f"{folder}/a", f"{folder}/d/c", "run1/a", "old/x")})
            (local / "old").mkdir(parents=True)
            to = f"{local if method == 'get' else top}/{target}"
            getattr(fs, method)(f"{top}/{folder}{source}", to, recursive=source != "/a", maxdepth=depth)
            names = [name.removeprefix(top) for name in fs.find(top)]
            names += [str(path.relative_to(local)) for path in local.rglob("*")]
            results.append({name.replace(folder, "own") for name in names})
        assert results[0] == results[1]

    @pytest.mark.parametrize("name", ["run[1]", "run[12]", "run?"])
    def test_a_missing_name_does_not_stand_for_its_matches(self, fs, fs_path, name, tmp_path):
        files = {f"{fs_path}/run1/a": b"other", f"{fs_path}/old/a": b"old"}
        fs.pipe(files)
        (tmp_path / "a").write_bytes(b"local")
        path = f"{fs_path}/{name}"
        for call in (
            lambda: fs.cat(f"{path}/a"),
            lambda: fs.rm(path, recursive=True),
            lambda: fs.rm([f"{fs_path}/old/a", f"shoal://{path}/a"]),
            lambda: fs.mv(f"{path}/a", f"{fs_path}/new/"),
            lambda: fs.cp(f"{path}/a", f"{fs_path}/old/"),
            lambda: fs.get(f"{path}/a", f"{tmp_path}/"),
            lambda: pyarrow.fs.FSSpecHandler(fs).delete_dir(path),
        ):
            with pytest.raises(FileNotFoundError, match=r"result of glob\("):
                call()
        assert (fs.cat(fs.find(fs_path)), (tmp_path / "a").read_bytes()) == (files, b"local")
        fs.rm(fs.glob(path), recursive=True)
        assert fs.find(fs_path) == [f"{fs_path}/old/a"]

    def test_patterns_still_select_files(self, fs, fs_path):
        fs.pipe({f"{fs_path}/{name}": b"" for name in ("a1", "a2", "b1.csv", "b2.csv", "b3.csv")})
        assert list(fs.cat(f"{fs_path}/a*")) == fs.glob(f"{fs_path}/a?") == [f"{fs_path}/a1", f"{fs_path}/a2"]
        fs.cp(f"{fs_path}/a[1]", f"{fs_path}/copy/")
        fs.mv(f"{fs_path}/a*", f"{fs_path}/moved/")
        fs.rm(f"{fs_path}/b[12].*")
        assert fs.find(fs_path) == [f"{fs_path}/{name}" for name in ("b3.csv", "copy/a1", "moved/a1", "moved/a2")]

    @pytest.mark.parametrize("name", ["run[1]", "run[12]", "run?"])
    def test_a_new_name_from_a_library_is_no_pattern(self, fs, fs_path, name):
        zarr.create_array(f"shoal://{fs_path}/run1", shape=(2,), dtype="i4")[:] = 1
        others, url = fs.cat(fs.find(fs_path)), f"shoal://{fs_path}/{name}"
        for store in (url, fs.get_mapper(url), fsspec.get_mapper(url)):
            zarr.create_array(store, shape=(2,), dtype="i4", overwrite=True)[:] = 2
            assert list(zarr.open_array(store)[:]) == [2, 2]
            fs.rm(url, recursive=True)
            assert fs.cat(fs.find(fs_path)) == others
        assert fs.get_mapper(url).get("zarr.json") is None

    @pytest.mark.parametrize("layer", ["simplecache", "filecache", "blockcache", "dir"])
    def test_a_library_passes_names_through_a_layer(self, fs, fs_path, layer):
        fs.pipe(other := f"{fs_path}/run1/file", b"")
        if layer == "dir":  # zarr refuses it
            mapper = fsspec.filesystem("dir", path=fs_path, fs=fs).get_mapper("run[1]")
        else:
            mapper = fsspec.get_mapper(url := f"{layer}::shoal://{fs_path}/run[1]")
            for store in (url, mapper):
                zarr.create_array(store, shape=(2,), dtype="i4", overwrite=True)
                fs.rm(f"{fs_path}/run[1]", recursive=True)
        assert mapper.get("file") is None
        with pytest.raises(FileNotFoundError):
            pyarrow.fs.FSSpecHandler(mapper.fs).delete_dir(mapper.root)
        mapper.clear()
        assert fs.find(fs_path) == [other]

    def test_walk_reports_an_outage(self, fs_path):
        fs, errors = fsspec.filesystem("shoal", skip_instance_cache=True), []
        fs.pipe(f"{fs_path}/folder/file", b"")
        assert list(fs.walk(f"{fs_path}/missing")) == []
        begun, tolerant = fs.walk(fs_path), fs.walk(fs_path, on_error=errors.append)
        assert next(begun) == next(tolerant) == (fs_path, ["folder"], [])
        fs.client._handle.stall_timeout = 0.1
        with frozen_node():
            for walk in (fs.walk(fs_path), begun):
                with pytest.raises(shoal.TimedOutError):
                    next(walk)
            assert (list(tolerant), len(errors)) == ([], 1)
        with pytest.raises(shoal.UnreachableError):
            next(fsspec.filesystem("shoal", dirs=WORK / "none").walk(fs_path))

    @pytest.mark.parametrize("key", ["../outside", "a/../b", "./b", "a//b"])
    def test_get_refuses_unsafe_names(self, fs, fs_path, tmp_path, key):
        name = f"{fs_path}/{key}"
        fs.pipe({name: b"content", f"{fs_path}/z": b""})
        with pytest.raises(ValueError):  # newer versions of fsspec refuse some names themselves
            fs.get(fs_path, f"{tmp_path}/target", recursive=True)
        with pytest.raises(shoal.InvalidError):
            fs.get_file(name, f"{tmp_path}/target/{key}")
        assert not any(path.is_file() for path in tmp_path.rglob("*"))
        fs.get_file(name, tmp_path / "chosen")
        assert (tmp_path / "chosen").read_bytes() == b"content"

    @pytest.mark.parametrize("kind", ["flat", "fs", "encrypted"])
    def test_kinds_of_buckets(self, fs, kind):
        options = {"key": shoal.generate_bucket_key()} if kind == "encrypted" else {"layout": kind}
        fs.client.create_bucket(bucket := f"fsspec-{kind}", **options)
        assert (fs.ls(bucket), bucket in fs.ls("", detail=False)) == ([], True)
        fs.pipe(f"{bucket}/a/b/c", b"content")
        fs.mkdir(f"{bucket}/a/empty")
        fs.cp(f"{bucket}/a", f"{bucket}/copy", recursive=True)
        fs.mv(f"{bucket}/a", f"{bucket}/moved", recursive=True)
        assert fs.glob(f"{bucket}/*") == [f"{bucket}/copy", f"{bucket}/moved"]
        assert (fs.size(f"{bucket}/moved/b/c"), fs.cat_file(f"{bucket}/copy/b/c", -4)) == (7, b"tent")
        assert fs.ls(f"{bucket}/moved/empty") == fs.ls(f"{bucket}/copy/empty") == []
        fs.rm(bucket, recursive=True)
        assert fs.ls(bucket) == []

    @pytest.mark.parametrize("kind", ["flat", "fs", "encrypted"])
    def test_folders_keep_their_modes(self, fs, kind, tmp_path):
        options = {"key": shoal.generate_bucket_key()} if kind == "encrypted" else {"layout": kind}
        fs.client.create_bucket(bucket := f"modes-{kind}", **options)
        modes = {"": 0o700, "inner/": 0o750, "inner/file": 0o600, "file": 0o640}
        for name, mode in modes.items():
            path = tmp_path / "a" / name
            (path.touch if name.endswith("file") else path.mkdir)()
            path.chmod(mode)
        command("sync", tmp_path, f"{bucket}/")
        for change, source, target, depth in (
            (fs.cp, "a", "b", None),
            (fs.cp, "a", "c", 2),
            (fs.mv, "a", "d", None),
            (fs.mv, "d", "d/below", None),
        ):
            change(f"{bucket}/{source}", f"{bucket}/{target}", recursive=True, maxdepth=depth)
            assert {name: stat.S_IMODE(fs.client.stat(f"{bucket}/{target}/{name}").mode) for name in modes} == modes
        assert not fs.exists(f"{bucket}/a")

    @pytest.mark.parametrize("layout", ["flat", "fs"])
    def test_append_keeps_the_attributes(self, fs, layout, tmp_path):
        fs.client.create_bucket(f"append-{layout}", layout=layout)
        name, path = f"append-{layout}/log", tmp_path / "log"
        path.write_bytes(b"old")
        path.chmod(0o750)
        os.utime(path, (1000, 1000))
        os.link(path, tmp_path / "linked")
        command("put", "-r", "--meta", "content-type=text/csv", f"{tmp_path}/.", f"append-{layout}/")
        with pytest.raises(shoal.PreconditionError), fs.open(name, "ab") as late, fs.open(name, "ab") as file:
            late.write(b"late")
            file.write(b"new")
        command("sync", "--back", tmp_path / "back", f"append-{layout}/")
        path = tmp_path / "back/log"
        assert (path.read_bytes(), path.with_name("linked").read_bytes()) == (b"oldnew", b"old")
        assert stat.S_IMODE(path.stat().st_mode) == 0o750 and path.stat().st_mtime > 1000
        assert fs.client.stat(name).meta == {"content-type": "text/csv"}

    def test_the_close_of_a_compressor_keeps_the_error_of_a_write(self, fs_path):
        denied = fsspec.filesystem("shoal", credentials=remote_credentials("--allow", "read"))
        with pytest.raises(PermissionError), denied.open(f"shoal://{fs_path}", "wb", compression="gzip") as file:
            file.write(os.urandom(8 << 20))

    @pytest.mark.parametrize("compression", [None, "gzip", "bz2", "xz", "zip"])
    def test_compressed_writes_report_their_result(self, fs, fs_path, compression):
        options = {"credentials": remote_credentials("--allow", "read")}
        denied, url = fsspec.filesystem("shoal", **options), f"shoal://{fs_path}"
        for mode, content in (("b", b"bytes"), ("t", "text")):
            with fs.open(url, f"w{mode}", compression=compression) as written:
                written.write(content)
            with fs.open(url, f"r{mode}", compression=compression) as file:
                assert file.read() == content
            with pytest.raises(PermissionError), denied.open(url, f"w{mode}", compression=compression) as file:
                file.write(content)
            with pytest.raises(PermissionError), fsspec.open(url, f"w{mode}", compression, **options) as file:
                file.write(content)
        with pytest.raises(PermissionError):
            pandas.DataFrame({"n": [1]}).to_csv(url, compression=compression, storage_options=options)

    @pytest.mark.parametrize("kind", ["excel", "csv", "parquet", "ipc"])
    def test_polars_reads_no_local_file(self, fs, fs_path, kind, tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        os.mkdir("fsspec")
        for opener, origin in ((open, "local"), (fs.open, "stored")):
            with opener(fs_path, "wb") as file:
                getattr(polars.DataFrame({"origin": [origin]}), f"write_{kind}")(file)
        for opener in (fs.open, fs.client.open):
            with opener(fs_path, "rb") as file:
                assert (file.name, getattr(polars, f"read_{kind}")(file).item()) == (fs_path, "stored")

    @pytest.mark.parametrize("cache", ["blockcache", "filecache", "simplecache"])
    @pytest.mark.parametrize("size", [0, 1000, 2 * MIB, 3 * MIB + 5])
    def test_caches(self, fs, fs_path, cache, size, tmp_path):
        fs.pipe(fs_path, content := os.urandom(size))
        options = {cache: {"cache_storage": str(tmp_path)}, "shoal": {"credentials": remote_credentials()}}
        for offset in (size // 2, 0, 0):
            before = received_bytes()
            with fsspec.open(f"{cache}::shoal://{fs_path}", **options) as file:
                file.seek(offset)
                assert file.read(10) + file.read() == content[offset:]
        assert received_bytes() - before < MIB // 2

    @pytest.mark.parametrize(("cache", "checks"), [("filecache", True), ("blockcache", True), ("blockcache", False)])
    def test_a_cache_follows_a_replaced_file(self, fs, fs_path, cache, checks, tmp_path):
        options = {cache: {"cache_storage": str(tmp_path), "check_files": checks}}
        for size in (2 * MIB, 2 * MIB, 3 * MIB, 1000, 0, 2 * MIB):
            fs.pipe(fs_path, content := os.urandom(size))
            for length in (10, size):
                with fsspec.open(f"{cache}::shoal://{fs_path}", **options) as file:
                    assert file.read(length) == content[:length]

    def test_readers_of_two_versions_share_a_block_cache(self, fs, fs_path, tmp_path):
        cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path))
        readers = []
        for _ in range(2):
            fs.pipe(fs_path, content := os.urandom(3 * MIB))
            readers.append((cached.open(fs_path), content))
        for file, content in readers * 2:
            file.seek(0)
            assert (file.size, file.read()) == (len(content), content)
        for file, _ in readers:
            file.close()

    def test_a_block_whose_fetch_has_failed_is_not_cached(self, fs, fs_path, tmp_path):
        fs.pipe(fs_path, content := os.urandom(3 * MIB))
        cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path))
        with cached.open(fs_path) as file:
            file.seek(MIB)
            with mock.patch("shoal._download.next_piece", side_effect=TimeoutError), pytest.raises(TimeoutError):
                file.read(10)
            assert file.read() == content[MIB:]

    def test_a_reader_outlives_its_version(self, fs, fs_path):
        for size in (1000, 300_000, 3 * MIB):
            fs.pipe(fs_path, content := os.urandom(size))
            with fs.open(fs_path) as file:
                fs.client.remove(fs_path, purge=True)
                for offset in (size - 8, 0):
                    file.seek(offset)
                    assert file.read() == content[offset:]

    @pytest.mark.parametrize("is_remote", [False, True])
    def test_many_workers_keep_many_files_open(self, fs, fs_path, is_remote):
        fs.pipe(fs_path, content := os.urandom(300_000))
        options = {"credentials": remote_credentials()} if is_remote else {}
        count = 17 if is_remote else 16  # 17 exceed the pins of one login, and must not wait for a free one
        workers = [fsspec.filesystem("shoal", skip_instance_cache=True, **options) for _ in range(count)]
        with contextlib.ExitStack() as stack:
            files = [stack.enter_context(worker.open(fs_path)) for _ in range(260) for worker in workers]
            for file in files[1::7]:
                file.seek(-10, os.SEEK_END)
                assert file.read() == content[-10:]

    def test_a_hundred_partitions(self, fs, fs_path):
        rows = range(200_000)
        frame = pandas.DataFrame({"day": [n % 100 for n in rows], "value": [os.urandom(30) for _ in rows]})
        frame.to_parquet(f"shoal://{fs_path}", partition_cols=["day"])
        assert len(fs.find(fs_path)) == 100
        assert sorted(pandas.read_parquet(f"shoal://{fs_path}")["value"]) == sorted(frame["value"])

    def test_rights_for_one_folder(self, fs_path):
        fs = fsspec.filesystem("shoal", credentials=remote_credentials("--prefix", f"{fs_path}/"))
        fs.pipe(f"{fs_path}/a", b"")
        assert fs.isdir(fs_path) and fs.glob(f"{fs_path}/*") == [f"{fs_path}/a"]

    def test_an_unreachable_node_is_no_missing_file(self):
        with pytest.raises(shoal.UnreachableError):
            fsspec.filesystem("shoal", dirs=WORK / "none").exists("a/b")

    def test_data_set(self, fs, fs_path):
        table = pyarrow.table({"year": [2020, 2021, 2021], "n": [1, 2, 3]})
        pyarrow.dataset.write_dataset(table, fs_path, filesystem=fs, format="parquet", partitioning=["year"])
        data = pyarrow.dataset.dataset(fs_path, filesystem=fs, partitioning=["year"])
        assert data.to_table(filter=pyarrow.dataset.field("year") == 2021)["n"].to_pylist() == [2, 3]

    @pytest.mark.parametrize("row_groups", [1, 8])
    def test_one_column_moves_little(self, fs, fs_path, row_groups):
        rows = 104_000
        columns = {
            f"c{n}": pyarrow.Array.from_buffers(pyarrow.int64(), rows, [None, pyarrow.py_buffer(os.urandom(8 * rows))])
            for n in range(24)
        }
        options = {"use_dictionary": False, "row_group_size": rows // row_groups}
        pyarrow.parquet.write_table(pyarrow.table(columns), fs_path, filesystem=fs, **options)
        remote = fsspec.filesystem("shoal", credentials=remote_credentials())
        for column in ("c0", "c11"):
            before = received_bytes()
            assert pyarrow.parquet.read_table(fs_path, filesystem=remote, columns=[column])[0].chunks
            size = remote.size(fs_path)  # its response follows any content that is under way
            moved = received_bytes() - before
            print(f"{column} of {size / MIB:.1f} MiB in {row_groups} row groups: {moved / MIB:.2f} MiB moved")
            assert 8 * rows < moved < 2.5 * MIB


class TestObjects(Fixtures):
    """Objects that an S3 client has stored."""

    @pytest.fixture
    def s3(self, tmp_path):
        key = json.loads(command("key", "new", "--create-buckets", "--json", secrets.token_hex(8)))
        command("sse-key", "add", tmp_path / "keys", "first")
        arguments = [os.environ["SHOAL"], "s3", "--listen", "127.0.0.1:0", "--sse-keys-file", tmp_path / "keys"]
        with subprocess.Popen(arguments, stdout=subprocess.PIPE, text=True) as gateway:
            try:
                address = re.search(r"127\.0\.0\.1:\d+", gateway.stdout.readline())[0]
                session = boto3.Session(key["access_key"], key["secret_key"], region_name="us-east-1")
                yield session.client("s3", endpoint_url=f"http://{address}")
            finally:
                gateway.terminate()

    def test_append_keeps_the_metadata(self, fs, s3):
        s3.create_bucket(Bucket="appended")
        name = {"Bucket": "appended", "Key": "log"}
        kept = {"ContentType": "text/csv", "CacheControl": "no-cache", "Metadata": {"origin": "s3"}}
        old = s3.put_object(**name, **kept, Body=b"old", Tagging="team=a", ACL="authenticated-read")
        grants = s3.get_object_acl(**name)["Grants"]
        with fs.open("appended/log", "ab") as file:
            file.write(b"new")
        new = s3.get_object(**name, ChecksumMode="ENABLED")
        assert new["Body"].read() == b"oldnew" and new["ETag"] != old["ETag"]
        assert {key: new[key] for key in kept} == kept
        assert s3.get_object_tagging(**name)["TagSet"] == [{"Key": "team", "Value": "a"}]
        assert s3.get_object_acl(**name)["Grants"] == grants

    def test_a_client_with_master_keys_stages_no_plain_text(self, fs, monkeypatch):
        command("bucket", "create", "staged", "sse=default")
        monkeypatch.setenv("SHOAL_S3_SSE_KEYS", command("sse-key", "add", "-", "first").decode())
        with pytest.raises(shoal.DeniedError, match="put the whole file"), fs.transaction:
            fs.open("staged/a", "wb")

    def test_trees_follow_the_rules_of_the_commands(self, fs, tmp_path):
        source = tmp_path / "in"
        (source / "diary").mkdir(mode=0o700, parents=True)
        texts = {".shoalignore": "*.env", "a.env": "", "login": remote_credentials(), "key": "k", "diary/page": "p"}
        for path, text in texts.items():
            (source / path).write_text(text)
        (source / "key").chmod(0o600)
        for n, (pattern, transaction) in enumerate([("", False), ("/*", False), ("/", True)]):
            with pytest.warns(RuntimeWarning, match="login: holds a secret"):
                with fs.transaction if transaction else contextlib.nullcontext():
                    fs.put(f"{source}{pattern}", f"rules/{n}", recursive=True)
            assert fs.find(f"rules/{n}") == [f"rules/{n}/{path}" for path in (".shoalignore", "diary/page", "key")]
            fs.pipe(f"rules/{n}/b.env", b"stored")
            fs.get(f"rules/{n}", f"{tmp_path}/{n}", recursive=True)
            modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in (tmp_path / f"{n}").iterdir()}
            assert (modes["key"], modes["diary"], "b.env" in modes) == (0o600, 0o700, False)
        fs.put(str(source / "a.env"), "rules/named")
        fs.get("rules/0/b.env", f"{tmp_path}/0")
        assert fs.exists("rules/named") and (tmp_path / "0/b.env").exists()

    def test_a_cache_stores_the_mode_of_a_new_local_file(self, fs, tmp_path):
        with fsspec.open("simplecache::shoal://rules/cached", "wb") as file:
            file.write(b"text")
        (tmp_path / "new").touch()
        assert fs.client.stat("rules/cached").mode == (tmp_path / "new").stat().st_mode

    def test_a_default_refuses_a_client_without_master_keys(self, fs):
        fs.pipe("late/log", b"old")
        command("bucket", "set", "late", "sse=default")
        with pytest.raises(shoal.DeniedError, match="refuses plain text"):
            fs.pipe("late/new", b"plain")
        for mode in "wb", "ab":
            with pytest.raises(shoal.DeniedError, match="refuses plain text"), fs.open("late/log", mode) as file:
                file.write(b"plain")
        assert fs.cat(fs.find("late")) == {"late/log": b"old"}

    def test_a_refused_part_does_not_reach_the_disk(self, fs):
        secret = os.urandom(32)
        command("bucket", "create", "strict", "sse=required")
        for size in 1, 100000:
            with pytest.raises(shoal.DeniedError, match="refuses plain text"), fs.transaction:
                fs.pipe("strict/a", secret * size)
        files = [path for path in Path(os.environ["SHOAL_DATA"]).rglob("*") if path.is_file()]
        assert not any(secret in path.read_bytes() for path in files)

    @pytest.mark.parametrize("kind", ["SSE-C", "SSE-S3"])
    def test_ciphertext_is_not_the_file(self, fs, s3, kind):
        s3.create_bucket(Bucket=kind.lower())
        name, path = {"Bucket": kind.lower(), "Key": "log"}, f"{kind.lower()}/log"
        key = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32} if kind == "SSE-C" else {}
        s3.put_object(**name, **(key or {"ServerSideEncryption": "AES256"}), Body=b"secret")
        before = fs.client.stat(path)
        for mode in ("ab", "rb"):
            with pytest.raises(shoal.DeniedError, match="encrypt"):
                fs.open(path, mode)
        assert (fs.client.stat(path), before.encryption) == (before, kind)
        assert [info.encryption for info in fs.client.list(path)] == ["SSE"]
        assert s3.get_object(**name, **key)["Body"].read() == b"secret"
        raw = command("get", "--raw", path, "-")
        assert len(raw) > before.size and fs.client.get(path, raw=True) == raw
        for opener in (fs.open, fs.client.open):
            with opener(path, "rb", raw=True) as file:
                assert file.read() == raw

    @pytest.mark.parametrize("size", [1000, 3 * MIB + 1])
    def test_with_the_master_key(self, s3, size, tmp_path, monkeypatch):
        monkeypatch.setenv("SHOAL_S3_SSE_KEYS_FILE", str(tmp_path / "keys"))
        fs, content = fsspec.filesystem("shoal", skip_instance_cache=True), os.urandom(size)
        s3.create_bucket(Bucket=f"keyed-{size}")
        name, path = {"Bucket": f"keyed-{size}", "Key": "log"}, f"keyed-{size}/log"
        s3.put_object(**name, ServerSideEncryption="AES256", Body=content)
        with pytest.raises(shoal.DeniedError):
            fs.open(path, "ab")
        with pytest.raises(shoal.DeniedError), fs.transaction:
            fs.pipe(path, b"plain")
        with fs.open(path) as file:
            assert b"".join(iter(lambda: file.read(50_000), b"")) == content
            for _ in range(2):  # the bucket then drops the reader's version
                with fs.open(path, "wb") as writer:
                    writer.write(content[::-1])
            file.seek(size // 3)
            assert file.read() == content[size // 3 :]
        stored = s3.get_object(**name)
        assert stored["ServerSideEncryption"] == "AES256" and stored["Body"].read() == content[::-1]


def test_more_large_writers_than_streams():
    result = python("""
        import os, fsspec
        fs, block = fsspec.filesystem("shoal", retry=30), os.urandom(600_000)
        files = [fs.open(f"writers/{n}", "wb") for n in range(420)]
        for _ in range(2):
            for n, file in enumerate(files):
                file.write(block[n % 3 :])
        for n, file in reversed(list(enumerate(files))):
            file.close()
            assert n % 7 or fs.cat(file.name) == block[n % 3 :] * 2
        print(open("/proc/self/status").read())
    """)
    assert result.stderr == "" and int(re.search(r"VmHWM:\s*(\d+)", result.stdout)[1]) * 1024 < 200 * MIB


def test_a_misspelt_option_is_refused():
    with pytest.raises(TypeError, match="swarn"):
        fsspec.filesystem("shoal", swarn="other")
