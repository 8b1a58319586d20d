/* The pipes of Windows. A shell under Wine gives its programs those of Unix instead. */
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>
#include <windows.h>

#include "tests/unit/test.h"

TEST(a_pause_and_an_empty_write_do_not_end_a_pipe) {
    HANDLE reader, writer;
    DWORD count;
    char text[8];
    assert_true(CreatePipe(&reader, &writer, NULL, 0));
    struct pollfd input = {.fd = _open_osfhandle((intptr_t)reader, 0), .events = POLLIN};
    assert_int_equal(poll(&input, 1, 10), 0);

    assert_true(WriteFile(writer, "", 0, &count, NULL));
    assert_true(WriteFile(writer, "\r\n\x1a", 3, &count, NULL));
    assert_int_equal(poll(&input, 1, 10), 1);
    assert_int_equal(read(input.fd, text, sizeof(text)), 3);

    CloseHandle(writer);
    assert_int_equal(poll(&input, 1, 10), 1);
    assert_int_equal(read(input.fd, text, sizeof(text)), 0);
}
