"""Runs requests on threads, where a cancellation or an interrupt of their caller cannot stop them."""

import _thread
import asyncio
import logging
import os
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from typing import Any, TypeVar

T = TypeVar("T")

# Each lock is held until its work has ended. The values are the process id and the work's owners.
detached: dict[_thread.LockType, tuple[int, tuple[object, ...]]] = {}


def detach(work: Callable[[], object], *owners: object) -> None:
    """Starts work from code that the garbage collector may be running.

    The collector can interrupt a thread that holds any lock, so waiting and `Thread.start` can deadlock.
    """
    if sys.is_finalizing():
        return
    running = _thread.allocate_lock()

    def end() -> None:
        del detached[running]
        running.release()

    def run() -> None:
        try:
            work()
        finally:
            end()

    running.acquire()
    detached[running] = (os.getpid(), owners)
    try:
        _thread.start_new_thread(run, ())
    except RuntimeError:
        end()
        raise


def join_detached(owner: object = None) -> None:
    """Waits for an owner's detached work, or for all of it."""
    for running, (pid, owners) in detached.copy().items():
        if pid == os.getpid() and (owner is None or owner in owners):
            with running:
                pass


class Background:
    """The work that a client has in progress."""

    def __init__(self, on_error: Callable[[BaseException], object]) -> None:
        self._on_error = on_error
        self._thread_name = f"holdfast-{id(self):x}"

    def on_error(self, error: BaseException) -> None:
        try:
            self._on_error(error)
        except Exception:
            # A broken handler must not stop a settlement or hide the error of the work.
            logging.getLogger("holdfast").exception("on_error raised for: %s", error)

    def spawn(self, work: Callable[[], None]) -> None:
        # Python waits for this thread before it exits, so a settlement in progress is finished.
        threading.Thread(target=work, name=self._thread_name, daemon=False).start()

    def join(self) -> None:
        join_detached(self)
        # Unlike a list of our own, Python's list of threads is still right after a fork.
        while threads := [each for each in threading.enumerate() if each.name == self._thread_name]:
            for thread in filter(threading.Thread.is_alive, threads):
                thread.join()

    def wait(self, future: Future[T]) -> T:
        try:
            future.exception()
        except BaseException:
            future.add_done_callback(self.report)
            raise
        return future.result()

    def wait_async(self, future: Future[T]) -> Coroutine[Any, Any, T]:
        async def wait() -> T:
            never_started.detach()
            try:
                return await asyncio.wrap_future(future)
            except asyncio.CancelledError:
                future.add_done_callback(self.report)
                raise

        waiting = wait()
        # A task that is cancelled before its first step runs none of its code.
        never_started = weakref.finalize(waiting, future.add_done_callback, self.report)
        return waiting

    def report(self, abandoned: Future[Any]) -> None:
        """Passes on the failure of a finished task that no caller waits for."""
        if (error := abandoned.exception()) is not None:
            self.on_error(error)


class Queue:
    """Runs tasks in order. It has a thread only while it has tasks.

    A `ThreadPoolExecutor` cannot do this, because it refuses tasks once the main thread has ended.
    """

    def __init__(self, background: Background) -> None:
        self._background = background
        self._tasks: deque[tuple[Callable[[], Any], Future[Any]]] = deque()
        self._lock = threading.Lock()
        self._is_draining = False

    def submit(self, task: Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        # A running future cannot be cancelled.
        future.set_running_or_notify_cancel()
        with self._lock:
            if not self._is_draining:
                self._background.spawn(self._drain)
            self._is_draining = True
            self._tasks.append((task, future))
        return future

    def _drain(self) -> None:
        while True:
            with self._lock:
                self._is_draining = bool(self._tasks)
                if not self._tasks:
                    return
                task, future = self._tasks.popleft()
            try:
                future.set_result(task())
            except BaseException as error:
                future.set_exception(error)
