"""Prevents spurious connection failures of Python's gRPC on Debian 13.

gRPC 1.51 locks a mutex between connect() and its check of errno. Abseil's deadlock detector may allocate memory at that
point, and names the new pages with prctl(), which sets errno to EINVAL on a kernel without CONFIG_ANON_VMA_NAME. gRPC
then reports "failed to connect to all addresses ... Invalid argument". Debian 12's Abseil does not name its pages.
"""
import ctypes

LIBRARY = "libabsl_synchronization.so.20240722"
SET_MODE = "_ZN4absl7debian729SetMutexDeadlockDetectionModeENS0_15OnDeadlockCycleE"
IGNORE = 0


def disable_deadlock_detector():
    """Affects only the gRPC library in this process."""
    try:
        abseil = ctypes.CDLL(LIBRARY)
        set_mode = abseil[SET_MODE]
    except (OSError, AttributeError):
        return  # not Debian 13's Abseil
    set_mode(IGNORE)
