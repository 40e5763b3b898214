// SwiftPM needs a source file in every target.

#include "CBundledData.h"
