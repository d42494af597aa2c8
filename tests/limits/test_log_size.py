"""The log stays within the size that docs/operate/sizing.md gives."""

import pytest

MIB = 1 << 20


@pytest.mark.long
def test_large_values_do_not_let_the_log_outgrow_its_bound(make_recommended):
    cluster = make_recommended(1, "--memory-quota 256MiB")
    etcd, value = cluster.operator.etcd(), b"x" * MIB
    for _ in range(600):
        etcd.put(b"/state", value)
    log = cluster.members[0].folder / "witan-data" / "log"
    half_of_quota, few_segments = 128 * MIB, 4 * 64 * MIB
    assert 64 * MIB <= sum(file.stat().st_size for file in log.iterdir()) <= half_of_quota + few_segments
