// Rounds floats to the nearest of a few levels for the codec EDEN, and converts codes back to levels. Each thread runs
// this code on its own memory. A row is 16 floats, one per SIMD lane.
//
// A code has the index of a positive level in its low bits, and the sign in its highest bit. Here each code has a byte
// of its own. Up to 4 bits, the levels fit into a register. More levels are looked up in memory, which is slower.

internal import CPlatformShims

/// The width of a cell in the lookup table that `wideRoundToLevels` uses for 5 bits or more, in the fixed-point unit of
/// the levels.
var edenCellWidth: Int { @inline(__always) get { 8 } }

/// Writes the code of the level q_i nearest to each y_i * `factor`, and returns the sum of y_i q_i. `count` is a
/// multiple of 32.
///
/// - `levels`: the bit patterns of the positive levels, in ascending order.
/// - `cells`: for each `edenCellWidth` magnitudes, the nearest level with its index in the lowest byte. Magnitudes
///   beyond `lastCell` use that entry.
/// - `ahead`: `count` floats to prefetch. The memory need not be valid.
package func wideRoundToLevels(
    bits: Int, _ y: UnsafePointer<Float>, count: Int, factor: Float, levels: UnsafePointer<UInt32>,
    cells: UnsafePointer<UInt32>, lastCell: UInt32, ahead: UnsafePointer<Float>, into codes: UnsafeMutableRawPointer
) -> Float {
    let rows = unsafe RoundedRows(
        y: y, count: count, factor: factor, levels: levels, cells: cells, lastCell: lastCell, ahead: ahead, codes: codes
    )
    return switch bits {
    case 1: unsafe rows.write1()
    case 2: unsafe rows.write2()
    case 3: unsafe rows.write3()
    case 4: unsafe rows.write4()
    default: unsafe rows.writeMany(UInt32(truncatingIfNeeded: bits))
    }
}

/// The arguments of `wideRoundToLevels`, and its loops.
@unsafe private struct RoundedRows {
    let y: UnsafePointer<Float>
    let count: Int
    let factor: Float
    let levels, cells: UnsafePointer<UInt32>
    let lastCell: UInt32
    let ahead: UnsafePointer<Float>
    let codes: UnsafeMutableRawPointer

    // Each code width has its own function, because the compiler inlines only a limited amount of code into one
    // function.
    @inline(never) func write1() -> Float { unsafe write(1, inMemory: false) }
    @inline(never) func write2() -> Float { unsafe write(2, inMemory: false) }
    @inline(never) func write3() -> Float { unsafe write(3, inMemory: false) }
    @inline(never) func write4() -> Float { unsafe write(4, inMemory: false) }
    @inline(never) func writeMany(_ bits: UInt32) -> Float { unsafe write(bits, inMemory: true) }

    @inline(__always) private func write(_ bits: UInt32, inMemory: Bool) -> Float {
        let few = unsafe FewLevels(levels)
        var firstSums = Floats()
        var secondSums = Floats()
        var i = 0
        while unsafe i < count {
            let a = unsafe round(load(y + i), bits, inMemory ? nil : few, sum: &firstSums)
            let b = unsafe round(load(y + (i &+ 16)), bits, inMemory ? nil : few, sum: &secondSums)
            unsafe codes.storeBytes(of: relaxed_bytes_of32(a, b), toByteOffset: i, as: SIMD32<UInt8>.self)
            unsafe relaxed_prefetch(ahead + i)
            unsafe relaxed_prefetch(ahead + (i &+ 16))
            i &+= 32
        }
        return total(firstSums + secondSums)
    }

    /// The codes of a row. Adds y_i q_i to `sum`. If `few` is nil, the levels come from `cells`.
    @inline(__always) private func round(_ row: Floats, _ width: UInt32, _ few: FewLevels?, sum: inout Floats) -> Words
    {
        let magnitude = floats(of: bits(of: row) & 0x7FFF_FFFF)
        let index: Words
        let level: Words
        if let few {
            index = unsafe few.nearest(to: magnitude * factor, bits: width)
            level = width == 1 ? Words(repeating: few.levels[0]) : relaxed_look_up16(few.levels, index)
        } else {
            let cell = unsafe relaxed_truncate16(magnitude * (factor / Float(edenCellWidth)))
            let entry = unsafe relaxed_gather16(cells, relaxed_min_words16(cell, Words(repeating: lastCell)))
            index = entry & 0xFF
            level = entry & 0xFFFF_FF00
        }
        sum = relaxed_fma16(magnitude, floats(of: level), sum)
        let sign = relaxed_shift_right16(bits(of: row), 31)
        return index | relaxed_shift_left16(sign, width &- 1)
    }
}

/// Up to eight positive levels.
private struct FewLevels {
    let levels: SIMD8<UInt32>
    /// Lane k is halfway between the levels k and k + 1.
    private let midpoints: SIMD8<Float>

    @inline(__always) init(_ table: UnsafePointer<UInt32>) {
        levels = unsafe UnsafeRawPointer(table).loadUnaligned(as: SIMD8<UInt32>.self)
        let v = unsafe unsafeBitCast(levels, to: SIMD8<Float>.self)
        midpoints = (v + SIMD8(v[1], v[2], v[3], v[4], v[5], v[6], v[7], v[7])) * 0.5
    }

    /// The index of the nearest level, which equals the number of midpoints below the magnitude.
    @inline(__always) func nearest(to magnitude: Floats, bits: UInt32) -> Words {
        var index = Words()
        var k = 0
        let midpointCount: Int = (1 &<< Int(bits &- 1)) &- 1
        while k < midpointCount {
            // A true comparison is -1, so subtracting it adds 1.
            index = index &- relaxed_below16(Floats(repeating: midpoints[k]), magnitude)
            k &+= 1
        }
        return index
    }
}

/// Writes the level of each code, with its sign. `count` is a multiple of 16, and no code has more than `bits` bits.
@inline(never) package func wideLevelsOfCodes(
    bits: Int, _ codes: UnsafeRawPointer, count: Int, levels: UnsafePointer<UInt32>, into q: UnsafeMutablePointer<Float>
) {
    let indexBits = UInt32(truncatingIfNeeded: bits &- 1)
    if bits <= 4 { return unsafe lookUp(codes, count, indexBits, levels, inMemory: false, into: q) }
    unsafe lookUp(codes, count, indexBits, levels, inMemory: true, into: q)
}

@inline(__always) private func lookUp(
    _ codes: UnsafeRawPointer, _ count: Int, _ indexBits: UInt32, _ levels: UnsafePointer<UInt32>, inMemory: Bool,
    into q: UnsafeMutablePointer<Float>
) {
    let few = unsafe FewLevels(levels)
    var i = 0
    while i < count {
        let code = unsafe relaxed_words_of_bytes16(codes.loadUnaligned(fromByteOffset: i, as: SIMD16<UInt8>.self))
        let index = code & (1 &<< indexBits &- 1)
        let level = unsafe inMemory ? relaxed_gather16(levels, index) : relaxed_look_up16(few.levels, index)
        let sign = relaxed_shift_left16(code, 31 &- indexBits) & 0x8000_0000
        unsafe storeFloats(floats(of: level | sign), to: q + i)
        i &+= 16
    }
}
