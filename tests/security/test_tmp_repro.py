def test_status(make_recommended):
    c = make_recommended(3)
    for m in c.members[:2]:
        m.execute("nft", "--file", "-", stdin="table inet cut {\nchain in {\ntype filter hook input priority 0\ntcp dport 2181 reject with tcp reset\n}\n}\n")
    print(c.operator.run("witan status; echo $?; witan member can-stop n3; echo $?"))
