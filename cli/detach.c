#include "cli/detach.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

pid_t detach(int input) {
    (void)fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        int nothing = open("/dev/null", O_RDWR);
        (void)setsid();
        (void)dup2(input >= 0 ? input : nothing, STDIN_FILENO);
        (void)dup2(nothing, STDOUT_FILENO);
        (void)dup2(nothing, STDERR_FILENO);
        closefrom(STDERR_FILENO + 1);
    }
    return child;
}
