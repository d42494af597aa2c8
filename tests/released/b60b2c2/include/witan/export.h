// WITAN_API marks what the shared library exports. Its other symbols are hidden, so that they never collide with those
// of the program or of other libraries.
#pragma once

#define WITAN_API __attribute__((visibility("default")))
