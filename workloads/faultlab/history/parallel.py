"""Maps a function over numbered tasks in forked processes, which inherit its data and open files.

The standard library's pools would leave their workers behind if the parent were killed. These workers end
with their parent, even in the middle of a task.
"""

import os
import signal
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from multiprocessing.connection import Connection


def count_usable_cores() -> int:
    """Returns the number of workers that can run at once; 1 on platforms where forking is not safe."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else 1


def parallel_map[T](
    function: Callable[[int], T], tasks: Sequence[int], workers: int
) -> Iterator[tuple[int, T]]:
    """Runs the tasks in up to `workers` forked processes, or in this one if there is only one worker or task,
    and yields (task, result) in any order. Raises what `function` raises, or ChildProcessError if a worker is
    killed.
    """
    if min(workers, len(tasks)) <= 1:
        yield from ((task, function(task)) for task in tasks)
        return
    # Imported late: short histories never get here.
    from multiprocessing import get_context
    from multiprocessing.connection import wait

    context = get_context("fork")
    waiting = list(reversed(tasks))
    processes: list[Any] = []
    busy: dict[Any, int] = {}
    try:
        while waiting and len(processes) < workers:
            parent_end, child_end = context.Pipe()
            busy[parent_end] = waiting.pop()
            parent_end.send(busy[parent_end])
            process = context.Process(target=_serve, args=(function, child_end, list(busy)), daemon=True)
            process.start()
            processes.append(process)
            child_end.close()
        while busy:
            pipe: Any = wait(list(busy))[0]
            task = busy.pop(pipe)
            try:
                result, error = pipe.recv()
                if waiting:
                    busy[pipe] = waiting.pop()
                    pipe.send(busy[pipe])
            except (EOFError, ConnectionError) as lost:
                raise ChildProcessError("a worker process was killed, probably for lack of memory") from lost
            if error is not None:
                raise error
            yield task, result
    finally:
        for process in processes:
            process.kill()
            process.join()


def _serve(function: Callable[[int], object], pipe: Connection, inherited: Sequence[Connection]) -> None:
    """Runs in a worker: receives tasks from the pipe, and sends back `(result, error)` for each, until the
    pipe closes or the parent exits. First closes the `inherited` ends, and ignores Ctrl-C.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent handles Ctrl-C.
    for parents_end in inherited:
        parents_end.close()
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    with suppress(EOFError, ConnectionError):
        while True:
            task = pipe.recv()
            try:
                pipe.send((function(task), None))
            except Exception as error:
                pipe.send((None, error))


def _exit_with_parent() -> None:
    """Waits for the parent process to end, and then ends this process at once."""
    from multiprocessing import parent_process  # Imported late, to save start-up time.

    if parent := parent_process():
        parent.join()
        os._exit(1)
