"""The only events of the year that need an operator. In each, Witan must name the cause before the operator acts."""

import re
import time

from year_history import is_taken_back
from year_site import MIRROR, PATIENCE_S

from waiting import eventually

# The words with which Witan names the cause or the remedy. The manual has the same table.
CAUSES = {
    "A quota is full": r"database space exceeded",
    "A right was withdrawn": r"permission denied.*shop.*/shop/",
    "Most members have lost their disks": r"see --recover",
    "Old members have returned after a recovery": r"has replaced the cluster",
    "A restore has brought back older credentials": r"authentication failed|ACL not found",
    "A restore may have rolled a counter back": r"may have rolled the counter",
    "The source of a mirror was restored": r"--overwrite",
    "A replica has lost its disk while all holders were down": r"runs with another storage",
}


def await_cause(site, event, logs, meanwhile=lambda: None):
    """Waits until `logs()` has the words for the event."""
    def is_named():
        meanwhile()
        return re.search(CAUSES[event], logs())

    eventually(is_named, PATIENCE_S, f"Witan does not name the cause: {event}", pause_s=3)
    site.say(f"operator: {event}")


def later_logs(programs):
    """Returns a function for the output of the programs from now on."""
    lengths = [len(each.log()) for each in programs]
    return lambda: "".join(each.log()[length:] for each, length in zip(programs, lengths, strict=True))


def renew(site, grant):
    begun = time.monotonic()

    def attempt():
        with site.paperwork:
            return [site.operator.run(f"witan grant {grant} --renew")]

    eventually(attempt, PATIENCE_S, ignoring=AssertionError, pause_s=1)
    site.renewals.append({"grant": grant, "begun": begun, "ended": time.monotonic()})


def give_up_lost_disk(site, placement, partitions):
    """Runs the command that `placement show` advises, if the partitions wait only for a lost disk."""
    event = "A replica has lost its disk while all holders were down"
    reasons = [each["waiting"] for each in partitions if "waiting" in each]
    if reasons and all(CAUSES[event] in reason and "is absent" not in reason for reason in reasons):
        site.say(f"operator: {event}")
        advice = re.search(r"gone for good, run `(.*?)`", site.operator.witan("placement", "show", placement))
        assert advice
        site.operator.run(advice[1])


def replace_older_credentials(site):
    """Renews the grants whose renewal the last restore or recovery has taken back."""
    for grant in sorted({each["grant"] for each in site.renewals if is_taken_back(each, site.taken_back[-1:])}):
        # A renewal beside a recovery may have reached the survivor.
        holder = site.context_holders[grant][0]
        refusal = holder.run(f"witan get /shop/last-order --context {grant}.context; "
                             f"witan consul catalog services -context {grant}.context", None)
        event = "A restore has brought back older credentials"
        if re.search(CAUSES[event], refusal):
            site.say(f"operator: {event}")
            renew(site, grant)
            site.hand_out(grant)


def follow_up_restore(site):
    """The steps after a round with a restore or a recovery."""
    replace_older_credentials(site)
    await_cause(site, "A restore may have rolled a counter back", lambda: "".join(one.log() for one in site.programs))
    site.operator.retry(f"witan put /shop/counter {time.time_ns() // 1000}")
    assert site.mirror.process.wait(PATIENCE_S) == 1
    await_cause(site, "The source of a mirror was restored", lambda: site.mirror.log().splitlines()[-1])
    site.front.retry(f"{MIRROR} --overwrite --once")
    site.mirror.start()
