from stormglass.testing import check, simulate


@simulate("scenario0.ron", variant="no-crash")
def test_survivors_deliver_after_the_sender_crashes(sim):
    sim.request(1, "Multicast", "last words")
    sim.wait_for_output(lambda it: it.node != 1 and it["origin"] == 1)
    sim.crash(1)
    sim.run_for(1)
    assert {it.node for it in sim.outputs if it["origin"] == 1} == set(sim.nodes)


def test_random_faults():
    check("scenario0.ron", seeds=500)
