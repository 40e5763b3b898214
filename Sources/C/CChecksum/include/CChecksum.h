// Shortens the input of a CRC-32 with carry-less multiplication. Any thread may call this code.
#ifndef CCHECKSUM_H
#define CCHECKSUM_H

#include <stddef.h>
#include <stdint.h>

/// Folds a prefix of `bytes` into the 256 bytes of `folded`, and returns the length of that prefix. zlib's CRC of the prefix,
/// continued from `crc`, equals its CRC of `folded`, continued from 0xffffffff.
///
/// Returns 0 for short inputs, and on processors without the instruction.
size_t relaxed_fold_crc32(uint32_t crc, const void *bytes, size_t count, void *folded);

#endif
