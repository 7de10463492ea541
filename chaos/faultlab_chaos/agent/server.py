"""The agent's HTTP server, which serves the API of `faultlab_chaos.contract.wire` to holders of its key.

Namespaces are entered in worker threads, never on the event loop; injections and probes do not wait for each
other.
"""

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, Final

import msgspec
from aiohttp import web

from faultlab_chaos.agent import capabilities
from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.cpu import read_cpu
from faultlab_chaos.agent.injections import InjectionManager
from faultlab_chaos.agent.metrics import Metrics
from faultlab_chaos.agent.probes import Probes
from faultlab_chaos.agent.resource_usage import read_usage
from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.cpu import ReadCpu
from faultlab_chaos.contract.errors import ChallengeStale, SignatureInvalid
from faultlab_chaos.contract.metering import ReadMeters
from faultlab_chaos.contract.observation import Observe
from faultlab_chaos.contract.resource_usage import ReadUsage
from faultlab_chaos.contract.signing import CHALLENGE_HEADER, Verifier, digest_body
from faultlab_chaos.contract.version import VERSION, VERSION_HEADER
from faultlab_chaos.contract.wire import (
    MAX_BODY_BYTES,
    AnyInjection,
    Capabilities,
    CollectProbes,
    InjectionsStatus,
    OpenProbes,
    PodRef,
    Problem,
    ReadCounters,
    SendProbes,
    WantedInjections,
)
from faultlab_chaos.errors import RequestRefused, RequestTooLate
from faultlab_chaos.injectors import find_worker, observe
from faultlab_chaos.metering.service import Meters
from faultlab_chaos.traffic.service import TrafficService

_log = logging.getLogger(__name__)
_SWEEP_PERIOD_S: Final = 1.0
_PUBLIC_PATHS: Final = frozenset({"/healthz", "/metrics"})
_INJECTION_DECODER: Final[msgspec.json.Decoder[AnyInjection]] = msgspec.json.Decoder(AnyInjection)

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class _RequestOutline(msgspec.Struct, rename="camel"):
    owner: str
    injections: tuple[msgspec.Raw, ...]
    valid_until_ms: int = 0


class _InjectionOutline(msgspec.Struct):
    id: str


class Agent:
    """The agent of one node.

    `heals_at_end` is called once, after the last request, and returns whether to heal the active injections.
    """

    def __init__(
        self,
        finder: ContainerFinder,
        verifier: Verifier,
        heals_at_end: Callable[[], Awaitable[bool]],
    ) -> None:
        self._verifier = verifier
        self._heals_at_end = heals_at_end
        self._manager = InjectionManager(finder)
        self._injection_thread = ThreadPoolExecutor(1, "injections")
        self._latest_read: Future[InjectionsStatus] | None = None
        self._probe_thread = ThreadPoolExecutor(1, "probes")
        self._usage_thread = ThreadPoolExecutor(1, "usage")
        self._probes = Probes(finder, self._probe_thread)
        self._finder = finder
        self._traffic = TrafficService(finder)
        self._meters = Meters(finder)
        self._capabilities: asyncio.Task[Capabilities] | None = None
        self._collector = Metrics()

    def build_app(self) -> web.Application:
        """Builds the aiohttp application with the agent's routes, the check of signatures, and the work at
        startup and shutdown.
        """
        app = web.Application(
            middlewares=[self._finish_response, self._guard], client_max_size=MAX_BODY_BYTES
        )
        app.router.add_get("/healthz", self._get_health)
        app.router.add_get("/metrics", self._get_metrics)
        app.router.add_put("/v1/injections", self._put_injections)
        app.router.add_get("/v1/injections", self._get_injections)
        app.router.add_get("/v1/leftovers", self._get_leftovers)
        app.router.add_get("/v1/capabilities", self._get_capabilities)
        finder = self._finder
        app.add_routes(
            [
                _post("/v1/probes/open", OpenProbes, self._probes.open),
                _post("/v1/probes/send", SendProbes, self._probes.send),
                _post("/v1/probes/collect", CollectProbes, self._probes.collect),
                _post("/v1/observe", Observe, _in_thread(partial(observe, finder))),
                _post("/v1/cpu", ReadCpu, _in_thread(partial(read_cpu, finder))),
                # Reading a container that leaks threads is slow, and must not use up the shared thread pool.
                _post("/v1/usage", ReadUsage, _in_thread(partial(read_usage, finder), self._usage_thread)),
                _post("/v1/worker", PodRef, _in_thread(partial(find_worker, finder))),
                _post("/v1/meter", ReadMeters, _in_thread(self._meters.read)),
                _post(
                    "/v1/counters",
                    ReadCounters,
                    _in_thread(lambda request: self._manager.counters(request.id), self._injection_thread),
                ),
                _post("/v1/traffic/open", traffic.OpenReceivers, self._traffic.open),
                _post("/v1/traffic/send", traffic.SendTrains, self._traffic.send),
                _post("/v1/traffic/connect", traffic.Connect, self._traffic.connect),
                _post("/v1/traffic/handshake", traffic.Handshake, self._traffic.handshake),
                _post("/v1/traffic/ask", traffic.Ask, self._traffic.find_responding_ports),
                _post("/v1/traffic/collect", traffic.CollectTrains, self._traffic.collect),
                _post("/v1/traffic/resolve", traffic.Resolve, self._traffic.resolve),
                _post("/v1/traffic/lookup", traffic.LookUp, self._traffic.look_up),
                _post("/v1/traffic/detours", traffic.FindDetours, self._traffic.find_detours),
                _post("/v1/traffic/fetch", traffic.Fetch, self._traffic.fetch),
                _post("/v1/traffic/connections", traffic.WatchConnections, self._traffic.watch),
            ]
        )
        app.cleanup_ctx.append(self._lifespan)
        return app

    async def _lifespan(self, _app: web.Application) -> AsyncIterator[None]:
        """Adopts active injections and starts the periodic sweep before the first request. Starts the
        capability checks too, unless an injection was adopted.

        After the last request, closes probes and meters, heals the injections or leaves them to their leases,
        and stops the worker threads.
        """
        await self._run_in_injection_thread(self._manager.tidy)
        adopted = await self._run_in_injection_thread(self._manager.read)
        if adopted.injections:
            _log.info(
                "%d injections of an earlier agent stay active until their lease or their owner ends them",
                len(adopted.injections),
            )
        else:
            self._start_capability_checks()
        sweeper = asyncio.create_task(self._sweep())
        yield
        sweeper.cancel()
        with suppress(asyncio.CancelledError):
            await sweeper
        self._probes.close()
        self._traffic.close()
        await asyncio.to_thread(self._meters.expire, 0)
        if await self._heals_at_end():
            await self._run_in_injection_thread(self._manager.undo)
        else:
            await self._run_in_injection_thread(self._manager.tidy)
        await self._run_in_injection_thread(self._manager.close)
        self._injection_thread.shutdown()
        self._probe_thread.shutdown()
        self._usage_thread.shutdown(cancel_futures=True)

    def _start_capability_checks(self) -> asyncio.Task[Capabilities]:
        """Starts the capability checks once: early, but not while adopted leases await renewal."""
        if self._capabilities is None:
            self._capabilities = asyncio.create_task(asyncio.to_thread(capabilities.detect))
        return self._capabilities

    async def _sweep(self) -> None:
        """Cleans up expired injections and meters periodically, until cancelled."""
        while True:
            await asyncio.sleep(_SWEEP_PERIOD_S)
            try:
                await self._run_in_injection_thread(self._manager.tidy)
                await asyncio.to_thread(self._meters.expire)
            except Exception:
                _log.exception("sweep failed; the next one is in %.0f s", _SWEEP_PERIOD_S)

    @web.middleware
    async def _finish_response(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Runs the handler, adds the version and the challenge to its response, and counts its status."""
        response = await handler(request)
        response.headers[VERSION_HEADER] = VERSION
        response.headers[CHALLENGE_HEADER] = self._verifier.get_challenge()
        self._collector.record_response(response.status)
        return response

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Calls the handler if the path is public or the request is signed and new. Turns every exception
        into an error response with a `Problem`.
        """
        try:
            if request.path not in _PUBLIC_PATHS:
                authorization = request.headers.get("Authorization", "")
                digest = self._verifier.verify(request.method, request.raw_path, authorization)
                if digest != digest_body(await request.read()):
                    raise SignatureInvalid("the body is not the one that was signed")
            return await handler(request)
        except SignatureInvalid as error:
            return _make_problem_response(401, str(error))
        except ChallengeStale as error:
            return _make_problem_response(428, str(error))
        except (msgspec.DecodeError, RequestRefused) as error:
            return _make_problem_response(400, str(error))
        except RequestTooLate as error:
            return _make_problem_response(409, str(error))
        except UnicodeDecodeError:
            return _make_problem_response(400, "the body is not UTF-8: send JSON")
        except web.HTTPRequestEntityTooLarge:
            return _make_problem_response(
                413, f"the body is longer than {MAX_BODY_BYTES} bytes: send fewer at once"
            )
        except web.HTTPException as error:
            return _make_problem_response(error.status, f"{request.method} {request.path}: {error.reason}")
        except Exception as error:
            _log.exception("%s %s", request.method, request.path)
            return _make_problem_response(500, f"{type(error).__name__}: {error}")

    async def _get_health(self, _request: web.Request) -> web.Response:
        """Answers a health check with `ok`, unconditionally."""
        return web.Response(text="ok\n")

    async def _get_metrics(self, _request: web.Request) -> web.Response:
        """Responds with the agent's metrics in the Prometheus text format."""
        return web.Response(
            body=await asyncio.to_thread(self._collector.render),
            headers={"Content-Type": "text/plain; version=0.0.4; charset=utf-8"},
        )

    async def _put_injections(self, request: web.Request) -> web.Response:
        """Applies the injections that an owner wants, and responds with their status.

        Also records metrics and starts the capability checks.
        """
        desired, unreadable = _decode_injections(await request.read())
        began_s = time.monotonic()
        status = await self._run_in_injection_thread(lambda: self._manager.put(desired))
        status.refused.update(unreadable)
        self._collector.record_apply(desired, status, time.monotonic() - began_s)
        self._start_capability_checks()
        return _make_json_response(status)

    async def _get_injections(self, _request: web.Request) -> web.Response:
        """Responds with the current status of the injections. Requests share a read that is still queued."""
        # Every fault polls this route. With one read for each request, a slow node's queue would grow until
        # no renewal is served in time. A read that has begun cannot be shared, as it may be out of date.
        read = self._latest_read
        if read is None or read.running() or read.done():
            read = self._latest_read = self._injection_thread.submit(self._manager.read)
        return _make_json_response(await asyncio.shield(asyncio.wrap_future(read)))

    async def _get_leftovers(self, _request: web.Request) -> web.Response:
        """Responds with what the injectors find left behind on this node."""
        # The checks inject real faults in the agent's own container, which would look like leftovers.
        await asyncio.shield(self._start_capability_checks())
        return _make_json_response(await self._run_in_injection_thread(self._manager.leftovers))

    async def _get_capabilities(self, _request: web.Request) -> web.Response:
        """Responds with the results of the node's capability checks, starting the checks if necessary."""
        return _make_json_response(await asyncio.shield(self._start_capability_checks()))

    async def _run_in_injection_thread[T](self, work: Callable[[], T]) -> T:
        """Returns the result of `work`, run in the single thread that calls all injectors."""
        return await asyncio.get_running_loop().run_in_executor(self._injection_thread, work)


def _post[T](path: str, kind: type[T], serve: Callable[[T], Awaitable[msgspec.Struct]]) -> web.RouteDef:
    """Returns a route that decodes the JSON body as `kind`, calls `serve`, and responds with its result."""

    async def handle(request: web.Request) -> web.Response:
        return _make_json_response(await serve(msgspec.json.decode(await request.read(), type=kind)))

    return web.post(path, handle)


def _in_thread[T](
    work: Callable[[T], msgspec.Struct], pool: ThreadPoolExecutor | None = None
) -> Callable[[T], Awaitable[msgspec.Struct]]:
    """Returns a function that runs the blocking `work` in `pool`, or else in the shared thread pool."""
    return lambda request: asyncio.get_running_loop().run_in_executor(pool, work, request)


def _decode_injections(body: bytes) -> tuple[WantedInjections, dict[str, str]]:
    """Returns a request with the injections that can be decoded, and the error of each other one, by id."""
    outline = msgspec.json.decode(body, type=_RequestOutline)
    injections: list[AnyInjection] = []
    errors: dict[str, str] = {}
    for raw in outline.injections:
        try:
            injections.append(_INJECTION_DECODER.decode(raw))
        except msgspec.ValidationError as error:
            errors[msgspec.json.decode(raw, type=_InjectionOutline).id] = str(error)
    return WantedInjections(outline.owner, tuple(injections), outline.valid_until_ms), errors


def _make_json_response(value: Any) -> web.Response:
    return web.Response(body=msgspec.json.encode(value), content_type="application/json")


def _make_problem_response(status: int, message: str) -> web.Response:
    """Returns an error response whose JSON body is a `Problem` with the message."""
    body = msgspec.json.encode(Problem(error=message))
    return web.Response(status=status, body=body, content_type="application/json")
