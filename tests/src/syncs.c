// Preloaded by `syncs.rs`. The file at CONTROL contains the delay of each sync in milliseconds,
// `block` or `fail`. Without that file, syncs are unchanged.

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// A waiting sync reads the file at this interval, so that a change also applies to it.
#define POLL_MS 50

static int controlled_sync(long call, int fd) {
    for (long waited_ms = 0;;) {
        char mode[16] = {0};
        int control = open(CONTROL, O_RDONLY | O_CLOEXEC);
        if (control < 0) break;
        ssize_t length = read(control, mode, sizeof mode - 1);
        close(control);
        if (length <= 0) break;
        if (strcmp(mode, "fail") == 0) {
            errno = EIO;
            return -1;
        }
        long pause_ms = strcmp(mode, "block") == 0 ? POLL_MS : atol(mode) - waited_ms;
        if (pause_ms <= 0) break;
        if (pause_ms > POLL_MS) pause_ms = POLL_MS;
        struct timespec pause = {0, pause_ms * 1000000};
        while (nanosleep(&pause, &pause) < 0 && errno == EINTR) {}
        waited_ms += pause_ms;
    }
    return syscall(call, fd);
}

int fsync(int fd) { return controlled_sync(SYS_fsync, fd); }

int fdatasync(int fd) { return controlled_sync(SYS_fdatasync, fd); }
