// Replaces the C library's clock_gettime. The thread's name selects the frozen clock, so Rust needs no unsafe call.

#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// The first reading on this thread. Instants of other threads stay comparable with it.
static _Thread_local struct timespec frozen;

static int is_frozen_thread(void) {
    char name[16] = {0};
    return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "frozen-clock") == 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    if (clock != CLOCK_MONOTONIC || !is_frozen_thread()) {
        return syscall(SYS_clock_gettime, clock, now);
    }
    if (frozen.tv_sec == 0 && frozen.tv_nsec == 0) {
        syscall(SYS_clock_gettime, clock, &frozen);
    }
    *now = frozen;
    return 0;
}
