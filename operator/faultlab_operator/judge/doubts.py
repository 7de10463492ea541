"""Declares the judge's doubts: the reasons, other than an undecided check, why a run cannot pass.

Each doubt is declared once, with its message: here, or in the folder of a kind of fault. The code that finds
one returns `DOUBT.make_reason(...)`, and `make generate` lists them all in docs/inconclusive.md.
"""

from typing import Final

from faultlab_operator.runs.doubt import Doubt as Doubt
from faultlab_operator.runs.doubt import Reason as Reason

# The run as a whole.

INTERRUPTED: Final = Doubt(
    name="interrupted",
    condition="The operator could not carry out the run as planned, or the run's files were cut short.",
    template="{message}",
    remedy="remove the cause that the verdict names, and run it again",
    invalidates=True,
)
NOT_STARTED: Final = Doubt(
    name="notStarted",
    condition="The run ended before its timeline began.",
    template="no fault was injected. To try again, {remedy}{more_time}, "
    "or run `kubectl delete scenario {scenario} -n {namespace}` and apply it again",
    remedy="correct what kept the system or the load from starting, and repeat `faultlab run`",
    invalidates=True,
)
ABORTED: Final = Doubt(
    name="aborted",
    condition="`abortWhen` ended the run. If that is the only doubt, a bound that was broken is a Fail.",
    template="{message}",
    remedy="use a milder fault, or allow more in `abortWhen`",
    invalidates=True,
)
NO_OPERATIONS: Final = Doubt(
    name="noOperations",
    condition="The history is empty.",
    template="no operation was recorded",
    remedy="read the log of the load's pod",
    invalidates=True,
)
HISTORY_INCOMPLETE: Final = Doubt(
    name="historyIncomplete",
    condition="The history lacks its end.",
    template="the history is not complete: the load did not finish, or it could not be fetched",
    remedy="read the log of the load's pod, and run it again",
    invalidates=True,
)
HISTORY_GAP: Final = Doubt(
    name="historyGap",
    condition="A pod that recorded operations was lost, and a check is undecided. A violation from before "
    "the gap is still a Fail.",
    template="{gap}, because that pod was lost: {remedy}",
    remedy="a Pass needs every client's history, so pause a client's pod instead of killing it; if no fault "
    "hit the pod, `kubectl get events` says what ended it",
    invalidates=False,
)

# Did the fault hit what serves?

FAULTS_NOT_STARTED: Final = Doubt(
    name="faultsNotStarted",
    condition="A fault of the timeline never began.",
    template="{count} of the timeline's faults never started",
    remedy="allow more time with `timeout`",
    invalidates=True,
)
ROW_NOT_STAGED: Final = Doubt(
    name="rowNotStaged",
    condition="The faults of a row in the table of locks were not all proven and active at one time.",
    template='the row "{title}" was not tested, as its faults were never all in effect at once: {remedy}',
    remedy="let the earlier faults last longer, or run it on a quieter machine or with fewer locks",
    invalidates=True,
)
NEMESIS_IDLE: Final = Doubt(
    name="nemesisIdle",
    condition="The nemesis drew no fault that it could inject.",
    template="the nemesis started no fault",
    remedy="give the nemesis more time, or other kinds of fault",
    invalidates=True,
)
NOT_INJECTED: Final = Doubt(
    name="notInjected",
    condition="A fault was refused, or could not be injected.",
    template="{fault} was never injected{because}",
    remedy="correct what the verdict names; `faultlab doctor` says what this machine can do, and with "
    "`--context` what a cluster's nodes can",
    invalidates=True,
)
NO_EFFECT: Final = Doubt(
    name="noEffect",
    condition="No probe measured the effect of a fault.",
    template="{fault} was injected, and probes did not see it take effect{because}",
    remedy="check what the fault is aimed at, such as the `path` of a disk fault; if that is right, let the "
    "fault last longer",
    invalidates=True,
)
OUTSIDE_FAULT_UNSEEN: Final = Doubt(
    name="outsideFaultUnseen",
    condition="No member stopped serving during the window for an outside fault.",
    template="the lab saw no effect in the window of {fault}: no member ended, or stopped serving for 3 s",
    remedy="act while the window is open, on a member of the run's systems; give the loss of a service's "
    "node a window of 2m, because Kubernetes needs most of a minute to notice it",
    invalidates=True,
)
NO_MEMBER_ON_NODE: Final = Doubt(
    name="noMemberOnNode",
    condition="A fault took away only nodes on which no member ran.",
    template="{fault} took away {nodes}, where no member ran",
    remedy="aim the fault at the node of a member; for a service, add what it depends on to its selector",
    invalidates=True,
)
HEAL_UNVERIFIED: Final = Doubt(
    name="healUnverified",
    condition="No probe measured that a fault was gone.",
    template="the heal of {fault} was not verified{because}",
    remedy="check that the fault's pods came back",
    invalidates=True,
)
NO_PACKET_MATCHED: Final = Doubt(
    name="noPacketMatched",
    condition="A network fault of the timeline matched none of the system's packets.",
    template="no packet of the system matched {fault}, so it tested nothing: {advice}",
    remedy="choose links, ports or names that the load's requests use",
    invalidates=True,
)
WRONG_CONTAINER: Final = Doubt(
    name="wrongContainer",
    condition="A pod went on answering while the container that the lab chose was paused or dead.",
    template="{fault} missed: {pod} went on answering while its container {container} was {done} "
    "(it also has {others}): {remedy}",
    remedy="write `container` in the fault to name the one to hit",
    invalidates=True,
)
IDLE_TARGET: Final = Doubt(
    name="idleTarget",
    condition="None of a fault's pods had any traffic, before or during the fault.",
    template="{fault} hit an idle target: {pods} carried {carried}, before or during it. The traffic went to "
    "{went}. {change}; if the target is idle on purpose, {remedy}",
    remedy="write `idleTarget: true` beside the fault's `at`",
    invalidates=False,
)
IDLE_LINKS: Final = Doubt(
    name="idleLinks",
    condition="None of the links that a fault cut or degraded had any traffic, before or during the fault.",
    template="{fault} hit idle links: they carried no requests, before or during it. "
    "The traffic went to {went}. "
    "Choose links that the load's requests use; if these are idle on purpose, {remedy}",
    remedy="write `idleTarget: true` beside the fault's `at`",
    invalidates=False,
)
ONLY_AT_START: Final = Doubt(
    name="onlyAtStart",
    condition="A fault's pods or links had a burst of traffic when the load's users started, and none since.",
    template="{fault} hit an idle target: it was only used while the load's users started, as for a login "
    "in `on_start`, and never again. Let some users repeat that in a task; if the target is idle on purpose, "
    "{remedy}",
    remedy="write `idleTarget: true` beside the fault's `at`",
    invalidates=False,
)
SESSION_AFFINITY: Final = Doubt(
    name="sessionAffinity",
    condition="A fault hit only some of the pods behind a Service with `sessionAffinity`, and their traffic "
    "was not measured.",
    template="{fault} may have missed the load: the Service has sessionAffinity, so all requests go to the "
    "same pod. {remedy}",
    remedy="Aim the fault at all of its pods, or turn the affinity off for the test",
    invalidates=False,
)

# Did the load keep sending requests?

LOAD_CHANGED: Final = Doubt(
    name="loadChanged",
    condition="Somebody changed, stopped or reset the load from outside the scenario.",
    template="{message}",
    remedy="leave the load alone during a run, or plan the change in `changes`",
    invalidates=True,
)
LOAD_ENDED_FIRST: Final = Doubt(
    name="loadEndedFirst",
    condition="The load ended before the first fault.",
    template="nothing was broken before {end}",
    remedy="let the load last longer, or begin the fault earlier",
    invalidates=True,
)
LOAD_STOOD_STILL: Final = Doubt(
    name="loadStoodStill",
    condition="The load's own process did not run for a second or more, on a service or in an aborted run.",
    template="the load itself stalled for {length} at {time}, so its timings cannot be trusted: {remedy}",
    remedy="close what else runs on this machine, or use fewer users",
    invalidates=True,
)
LOAD_BLOCKED: Final = Doubt(
    name="loadBlocked",
    condition="A line of the Locust file, or of its modules, kept gevent from running the other users: for a "
    "second at once, or for a second within three.",
    template="{place} blocked the load {how_long}, so its timings cannot be trusted. Locust runs all users "
    "in one thread, and {advice}",
    remedy="make that line's client work with gevent, or call it in a thread pool",
    invalidates=True,
)
NO_WARM_UP: Final = Doubt(
    name="noWarmUp",
    condition="The warm-up never ended.",
    template="the load never warmed up",
    remedy="read the log of the load's pod",
    invalidates=True,
)
SLOW_WARM_UP: Final = Doubt(
    name="slowWarmUp",
    condition="The load stayed below `warmUp.minimumOperationsPerSecond`.",
    template="only {rate:.0f} operations/s succeeded while warming up; at least {minimum:.0f} are needed",
    remedy="close other programs, use more load, or lower `warmUp.minimumOperationsPerSecond`",
    invalidates=True,
)
MACHINE_TOO_SLOW: Final = Doubt(
    name="machineTooSlow",
    condition="At a constant rate, a store's answers were late even before any fault.",
    template="this machine was too slow to prove anything: before any fault half of the answers took longer "
    "than {late_ms:.0f} ms; {remedy}",
    remedy="use a lower arrival.operationsPerSecond, or close what else runs on it",
    invalidates=True,
)
MACHINE_BUSY: Final = Doubt(
    name="machineBusy",
    condition="A bound on a time or a throughput cannot be decided, because other programs kept the machine "
    "busy enough to explain what was measured.",
    template="{check} is unknown: {message}",
    remedy="close other programs and run it again, or add `--world simulation` if the scenario supports it",
    invalidates=False,
)
TOO_FEW_OPERATIONS: Final = Doubt(
    name="tooFewOperations",
    condition="A store got fewer operations during a fault than `minimumOperationsPerFault`, usually 500. "
    "The faults that a nemesis draws count together by kind, such as all kills. In most scenarios, "
    "`extendUpTo` beside a fault's `at` lets the lab lengthen the fault.",
    template="only {count} operations were invoked during {fault}; "
    "at least {minimum} are needed to say anything",
    remedy="use more load, write or raise `extendUpTo` beside the fault's `at`, write a longer `duration` "
    "for the fault or the nemesis, or lower `minimumOperationsPerFault`",
    invalidates=True,
)
SIDE_WITHOUT_LOAD: Final = Doubt(
    name="sideWithoutLoad",
    condition="No operation went to one side of a store's partition.",
    template="no operation was invoked during {fault} on the side of {side}",
    remedy="use at least as many users as the store has members",
    invalidates=True,
)
CLIENTS_IDLE: Final = Doubt(
    name="clientsIdle",
    condition="A store's clients, or those on one side of a partition, were idle for a quarter of a fault, "
    "the heal or the settling.",
    template="no client was active{where} for {idle_s:.1f} of the {length_s:.1f} s of {part}, "
    "from {start_s:.1f} s on",
    remedy="use more users, or close what else runs on this machine",
    invalidates=True,
)
MISSING_FILES: Final = Doubt(
    name="missingFiles",
    condition="The Locust file or the client asked for a file of its project that was not sent.",
    template="the load ran without files that it asked for: {miss}",
    remedy="add the `--include` that the verdict names",
    invalidates=True,
)
LOAD_BROKEN: Final = Doubt(
    name="loadBroken",
    condition="Before the first fault, a user died, or the Locust file raised an exception that no answer "
    "of the service led to.",
    template="the load was already broken before any fault: {exception}",
    remedy="repair the line that the verdict names",
    invalidates=True,
)
TASKS_NOT_RUN: Final = Doubt(
    name="tasksNotRun",
    condition="Users died of an exception, or a task raised one every time.",
    template="part of the load did not run: {exception}",
    remedy="let the Locust file handle a failed request at that line",
    invalidates=False,
)
CLASS_WITHOUT_USERS: Final = Doubt(
    name="classWithoutUsers",
    condition="The load had too few users to give one to each class of the Locust file.",
    template="part of the load did not run: the class {name} got no user; it needs a load of at least "
    "{users}",
    remedy="use more users",
    invalidates=False,
)
CLASS_STOPPED: Final = Doubt(
    name="classStopped",
    condition="The last user of a class raised `StopUser` in the time that is judged.",
    template="the last user of the class {name} stopped at {time}, so the requests of these users were no "
    "longer sent",
    remedy="let these users run until the load ends",
    invalidates=False,
)
LOAD_ENDED_EARLY: Final = Doubt(
    name="loadEndedEarly",
    condition="A service's load ended before the faults did, and not by the scenario's `stop`.",
    template="the {planned} were not over when {end}",
    remedy="let the load, or its shape, last longer",
    invalidates=False,
)
USERS_LEFT: Final = Doubt(
    name="usersLeft",
    condition="Users had stopped or been taken away, and hardly any request was sent during a fault.",
    template="users had left the load, and nobody sent a request for most of a fault",
    remedy="keep users running until the load ends",
    invalidates=False,
)
ENDPOINTS_ABANDONED: Final = Doubt(
    name="endpointsAbandoned",
    condition="The load's shape took away all users who asked for an endpoint.",
    template="the load's shape had taken users away, and nobody asked for {endpoints} {when}",
    remedy="keep some users of each class until the load ends",
    invalidates=False,
)
ENDPOINT_SILENT: Final = Doubt(
    name="endpointSilent",
    condition="An endpoint was in steady use until a fault, and fell silent for all or some of its users.",
    template="{endpoint} was in steady use until the fault, and never again after {time}, although about "
    "{due:,} more requests were due. Either the service stopped sending, or the Locust file stopped "
    "asking. {remedy}",
    remedy="If the file waits for messages, let it report a failed request when none comes in time; if they "
    "only take longer to resume, lengthen settle",
    invalidates=False,
)
ENDPOINT_STILL_FAILING: Final = Doubt(
    name="endpointStillFailing",
    condition="An endpoint failed after a fault had ended, and did not succeed again.",
    template="{endpoint} failed {times} after the fault had ended ({error}), last at {time}, and did not "
    "succeed again. To see whether it recovers, {remedy}",
    remedy="ask for it more often in the Locust file, or leave more time after the fault, as with a longer "
    "settle",
    invalidates=False,
)

# Would a new user have fared the same?

NEW_USERS_REFUSED: Final = Doubt(
    name="newUsersRefused",
    condition="New connections to the Service failed more often than a bound on errors, availability or "
    "recovery allows, while the load kept that bound on connections that were already open.",
    template="new users could not get in {when}: {outage}. The load passed `{check}` on connections that "
    "were already open. {remedy}",
    remedy="Write `reconnectEvery: 0s` in the load, so that each request needs a new connection. A client "
    "other than HttpUser's or FastHttpUser's has to reconnect by itself",
    invalidates=False,
)

# Was it the store, or the user's own client?

CLIENT_MISTAKE: Final = Doubt(
    name="clientMistake",
    condition="A method of your own client or lock returned what it must not, or used a name that does not "
    "exist. A lock's method also has a mistake if it hangs, or keeps failing before any fault.",
    template="the client has a mistake: {mistake}",
    remedy="repair the method that the verdict names",
    invalidates=True,
)
CLIENT_RESTARTED: Final = Doubt(
    name="clientRestarted",
    condition="The process of your own client crashed or hung as a whole, and the load replaced it.",
    template="the client's process had to be restarted, because {why}: {remedy}",
    remedy="read load.log, and give the driver timeouts",
    invalidates=True,
)
FAILED_WRITE_READ: Final = Doubt(
    name="failedWriteRead",
    condition="Your own client called a write failed, and its value was read.",
    template="the {f} at {time} counted as failed because {why}, but its value was read. Either the store "
    "kept what it had refused, or the client is wrong: {remedy}",
    remedy="let `failed` return True only for errors that prove it, and turn the driver's retries off",
    invalidates=False,
)
FINAL_READS_UNANSWERED: Final = Doubt(
    name="finalReadsUnanswered",
    condition="No member answered your own client in the last third of the final reads.",
    template="the store could not be read in the end: {remedy}",
    remedy="read load.log, or raise load.client.finalReadTimeout",
    invalidates=False,
)

# Could the checks have seen the damage?

WRITES_NOT_FOLLOWED: Final = Doubt(
    name="writesNotFollowed",
    condition="`loseUnsynced` could not follow a file, or a pod wrote to a volume outside `path`, and no "
    "check found damage.",
    template="{fault} may have spared data on {pods}, because the lab cannot follow the writes to {files}: "
    "{remedy}",
    remedy="let `path` cover all of the store's data, list files without data in the fault's `exclude`, or "
    "let the store use ordinary writes instead of mapped files or io_uring",
    invalidates=True,
)
NO_CRASH: Final = Doubt(
    name="noCrash",
    condition="No container crashed under `loseUnsynced`, and no check found damage.",
    template="{fault} could not lose anything, because none of its containers crashed: {remedy}",
    remedy="add a fault that kills one of them during this fault",
    invalidates=True,
)
NEVER_SERVED: Final = Doubt(
    name="neverServed",
    condition="Every request for an endpoint failed, before the fault as well as during it.",
    template="{already}: no request for {endpoints} succeeded, so the fault's effect there is unknown",
    remedy="repair the endpoint, or the request for it",
    invalidates=False,
)
ANSWERS_TOO_LATE: Final = Doubt(
    name="answersTooLate",
    condition="An endpoint gave good answers, but always after its timeout, even before the fault.",
    template="an endpoint was always late, so the fault's effect there is unknown: {advice}",
    remedy="give the endpoint a timeout in `endpointTimeouts`, or raise `requestTimeout`",
    invalidates=False,
)
STILL_OPEN: Final = Doubt(
    name="stillOpen",
    condition="The load ended while a request with a long timeout had waited for longer than any answer.",
    template="a request for {endpoint} had waited {waited} when the load ended, and its timeout is "
    "{timeout}, so it may have hung: {remedy}",
    remedy="let the load and the scenario's `timeout` last longer, or shorten the endpoint's timeout",
    invalidates=False,
)
TIMEOUT_UNUSED: Final = Doubt(
    name="timeoutUnused",
    condition="No request matched an entry of `endpointTimeouts` that is shorter than `requestTimeout`.",
    template="no request went to {endpoint}, so its shorter timeout was never applied: {remedy}",
    remedy="name the endpoint in `endpointTimeouts` as the verdict lists it",
    invalidates=False,
)
REPORTED_AT_END: Final = Doubt(
    name="reportedAtEnd",
    condition="When the load ended, the Locust file reported a failed request, an exit code, or an "
    "exception other than the failed assertion of an audit.",
    template="when the load ended, the Locust file reported {what}",
    remedy="read what it found: it may be damage that no bound covers",
    invalidates=False,
)
LISTENER_UNFINISHED: Final = Doubt(
    name="listenerUnfinished",
    condition="A listener of the Locust file for the load's end did not finish in time.",
    template="a listener of the Locust file still ran {limit_s} s after the load had ended, so what it found "
    "is not known",
    remedy="let the listener do less, or raise `auditTimeout`",
    invalidates=False,
)
POD_CRASHED: Final = Doubt(
    name="podCrashed",
    condition="A container of a service had exited by itself, and was not ready again at the end.",
    template="{pod} was unhealthy at the end: its container {container} had exited with code {code} "
    "and was not ready again. {remedy}",
    remedy="Read its log, or lengthen settle",
    invalidates=False,
)
POD_UNREADY: Final = Doubt(
    name="podUnready",
    condition="The scenario expects recovery, and a container had crashed or was stuck at the end.",
    template="{state}. {remedy}",
    remedy="Read its log, or lengthen settle",
    invalidates=False,
)
MEMBER_NOT_SERVING: Final = Doubt(
    name="memberNotServing",
    condition="A member of the store did not serve again after the faults.",
    template="{members} did not serve again after the faults. {remedy}",
    remedy="Read the member's log. If it only needs more time, raise timeout and settle",
    invalidates=False,
)
