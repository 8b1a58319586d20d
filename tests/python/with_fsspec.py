"""The fsspec file system, under fsspec's own suite and with pyarrow. tests/e2e/test_slow_python.sh runs it in pytest."""

import gzip
import os
import pickle
import secrets

import fsspec
import pyarrow
import pyarrow.dataset
import pyarrow.parquet
import pytest
import shoal
from common import MIB, WORK, received_bytes, remote_credentials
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


def test_a_misspelt_option_is_refused():
    with pytest.raises(TypeError, match="swarn"):
        fsspec.filesystem("shoal", swarn="other")
