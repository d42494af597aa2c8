import line_coverage


def test_table_counts_each_shipped_line_once():
    counts = line_coverage.parse_lcov("SF:src/core/raft/log.cc\nDA:1,0\nDA:2,7\nSF:/x/src/core/raft/log.cc\nDA:2,0\n"
                                      "SF:src/core/raft/log_test.cc\nDA:1,1\nSF:src/gone.pb.cc\nDA:1,1\n")
    assert counts == {("core/raft/log.cc", 1): False, ("core/raft/log.cc", 2): True}
    rows = line_coverage.table({"a": counts, "b": {}}, set(counts)).splitlines()
    assert rows[2:] == ["| core | 2 | 50.0 % | 0.0 % |", "| core/raft | 2 | 50.0 % | 0.0 % |"]
