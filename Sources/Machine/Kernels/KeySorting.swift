// Sorts values by 32-bit keys, to rank scores. Only the coordinator's thread uses this code.

/// Sorts values by a 32-bit key in bits 1 ... 32, with three passes of counting sort. Bit 0 is not part of the key. The
/// bits above the key must be 0.
package func sortByKey(_ values: inout [UInt64]) {
    let digitBits = 11
    // For short arrays, a comparison sort is faster than filling the counting tables.
    guard values.count > 1 << digitBits else {
        values.sort()
        return
    }
    let digitMask = (1 << digitBits) - 1
    var sorted = values
    for pass in 0..<3 {
        let shift = UInt64(1 + digitBits * pass)
        var starts = [Int](repeating: 0, count: 1 << digitBits)
        for value in values { starts[Int(value >> shift) & digitMask] += 1 }
        // Replace the count of each digit by the position of its first value.
        var start = 0
        for digit in starts.indices {
            let count = starts[digit]
            starts[digit] = start
            start += count
        }
        for value in values {
            let digit = Int(value >> shift) & digitMask
            sorted[starts[digit]] = value
            starts[digit] += 1
        }
        swap(&values, &sorted)
    }
}
