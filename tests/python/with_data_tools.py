"""Data tools write, overwrite and remove partitioned data. tests/e2e/test_slow_python.sh runs this in pytest.

As patterns, the folder "run[1]" and the partition "k=[a]" would match their neighbours "run1" and "k=a".
"""

import secrets
from typing import Any

import dask.dataframe
import duckdb
import fsspec
import pandas
import polars
import pyarrow
import pyarrow.dataset
import pyarrow.fs
import pytest
import zarr

Rows = list[tuple[str, int]]


def frame_of(rows: Rows) -> pandas.DataFrame:
    return pandas.DataFrame(rows, columns=["k", "n"])


class Tool:
    """write() replaces the whole data set."""

    def __init__(self, fs: Any) -> None:
        self.fs = fs

    def remove(self, path: str) -> None:
        self.fs.rm(path, recursive=True)


class DuckDB(Tool):
    def __init__(self, fs: Any) -> None:
        super().__init__(fs)
        self.sql = duckdb.connect(config={"autoinstall_known_extensions": False})
        self.sql.register_filesystem(fs)

    def write(self, path: str, rows: Rows) -> None:
        self.sql.register("frame", pyarrow.table(frame_of(rows)))
        self.sql.execute(f"COPY frame TO 'shoal://{path}' (FORMAT parquet, PARTITION_BY k, OVERWRITE)")

    def read(self, path: str) -> Rows:
        return list(self.sql.execute(f"SELECT k, n FROM 'shoal://{path}/**/*.parquet'").fetchall())


class PyArrow(Tool):
    def __init__(self, fs: Any) -> None:
        super().__init__(fs)
        self.arrow = pyarrow.fs.PyFileSystem(pyarrow.fs.FSSpecHandler(fs))

    def write(self, path: str, rows: Rows) -> None:
        self.arrow.delete_dir_contents(path, missing_dir_ok=True)
        options = {"partitioning": ["k"], "partitioning_flavor": "hive", "existing_data_behavior": "delete_matching"}
        table = pyarrow.table(frame_of(rows))
        pyarrow.dataset.write_dataset(table, path, filesystem=self.fs, format="parquet", **options)

    def read(self, path: str) -> Rows:
        table = pyarrow.dataset.dataset(path, filesystem=self.fs, partitioning="hive").to_table()
        return [(row["k"], row["n"]) for row in table.to_pylist()]

    def remove(self, path: str) -> None:
        self.arrow.delete_dir(path)


class Polars(PyArrow):
    """Its own writer takes no fsspec URL."""

    def write(self, path: str, rows: Rows) -> None:
        self.arrow.delete_dir_contents(path, missing_dir_ok=True)
        options = {"partition_cols": ["k"], "filesystem": self.fs, "existing_data_behavior": "delete_matching"}
        polars.DataFrame(rows, ["k", "n"], orient="row").write_parquet(path, use_pyarrow=True, pyarrow_options=options)

    def read(self, path: str) -> Rows:
        data = pyarrow.dataset.dataset(path, filesystem=self.fs, partitioning="hive")
        return polars.scan_pyarrow_dataset(data).select("k", "n").collect().rows()


class Dask(Tool):
    def write(self, path: str, rows: Rows) -> None:
        frame = dask.dataframe.from_pandas(frame_of(rows), npartitions=2)
        frame.to_parquet(f"shoal://{path}", partition_on=["k"], overwrite=True, write_index=False)

    def read(self, path: str) -> Rows:
        frame = dask.dataframe.read_parquet(f"shoal://{path}").compute()
        return list(zip(frame["k"], frame["n"], strict=True))


class Zarr(Tool):
    def write(self, path: str, rows: Rows) -> None:
        group = zarr.create_group(f"shoal://{path}", overwrite=True)
        for key, number in rows:
            array = group.create_array(f"k={key}", shape=(2,), chunks=(1,), dtype="i4", overwrite=True)
            array[:] = [number, 0]  # It removes the chunk that has only the fill value.

    def read(self, path: str) -> Rows:
        arrays = zarr.open_group(f"shoal://{path}", mode="r").arrays()
        return [(name.removeprefix("k="), int(array[0])) for name, array in arrays]

    def remove(self, path: str) -> None:
        parent, _, name = path.rpartition("/")
        del zarr.open_group(f"shoal://{parent}")[name]
        self.fs.rm(f"{parent}/zarr.json")


@pytest.fixture(params=["flat", "fs"], scope="module")
def bucket(request: pytest.FixtureRequest) -> str:
    fsspec.filesystem("shoal").client.create_bucket(name := f"tools-{request.param}", layout=request.param)
    return name


@pytest.mark.parametrize("folder", ["run", "run[1]"])
@pytest.mark.parametrize("kind", [DuckDB, Polars, Dask, Zarr, PyArrow])
def test_a_tool_changes_only_its_own_data_set(kind: Any, folder: str, bucket: str) -> None:
    fs, top = fsspec.filesystem("shoal"), f"{bucket}/{secrets.token_hex(8)}"
    tool, path = kind(fs), f"{top}/{folder}"
    tool.write(f"{top}/run1", [("a", 9)])
    neighbours = fs.find(top, detail=True)
    for rows in [("a", 1), ("[a]", 2), ("b", 3)], [("a", 4), ("[a]", 5)]:
        tool.write(path, rows)
        assert sorted(tool.read(path)) == sorted(rows)
    tool.remove(path)
    assert fs.find(top, detail=True) == neighbours


@pytest.mark.parametrize("folder", ["run", "run[1]"])
def test_duckdb_replaces_a_single_file(folder: str, bucket: str) -> None:
    """It writes a temporary file, and moves that."""
    fs, top = fsspec.filesystem("shoal"), f"{bucket}/{secrets.token_hex(8)}"
    fs.pipe(f"{top}/run1/n.csv", b"other")
    for number in 1, 2:
        DuckDB(fs).sql.execute(f"COPY (SELECT {number} AS n) TO 'shoal://{top}/{folder}/n.csv' (USE_TMP_FILE)")
    assert fs.cat(fs.find(top)) == {f"{top}/run1/n.csv": b"other", f"{top}/{folder}/n.csv": b"n\n2\n"}
