// Holds the Lloyd-Max levels for standard normal numbers, and tables to look them up. They never change, and any
// thread may read them.

/// The 2^bits levels that round a standard normal number with the least mean squared error (Max 1960).
///
/// Each level is the mean of the numbers that are nearest to it. The levels are symmetric, so only the positive ones
/// are stored. They are part of the encoded form of `eden`, and must not change.
///
/// `@unchecked Sendable`: the tables are written only by the initialiser, and are never freed.
@safe package struct NormalLevels: @unchecked Sendable {
    /// The levels are stored in fixed point, where this integer means 1.
    package static let one: Float = 8_192

    /// The positive levels for 1 ... 8 bits, times `one`, rounded to integers.
    package static let integers: [[Int]] = [
        [6_536],
        [3_709, 12_373],
        [2_008, 6_193, 11_009, 17_629],
        [1_052, 3_179, 5_380, 7_720, 10_291, 13_255, 16_949, 22_385],
        [
            540, 1_622, 2_715, 3_823, 4_956, 6_121, 7_328, 8_592, 9_927, 11_357, 12_912, 14_641, 16_619, 18_987, 22_046,
            26_712,
        ],
        [
            274, 821, 1_370, 1_922, 2_476, 3_033, 3_596, 4_164, 4_739, 5_322, 5_914, 6_516, 7_131, 7_759, 8_403, 9_064,
            9_746, 10_451, 11_183, 11_946, 12_745, 13_587, 14_480, 15_434, 16_463, 17_587, 18_833, 20_245, 21_891,
            23_899, 26_546, 30_672,
        ],
        [
            138, 414, 690, 966, 1_242, 1_519, 1_797, 2_075, 2_354, 2_634, 2_915, 3_198, 3_481, 3_766, 4_052, 4_340,
            4_630, 4_922, 5_216, 5_512, 5_810, 6_112, 6_415, 6_722, 7_032, 7_346, 7_663, 7_984, 8_309, 8_639, 8_973,
            9_312, 9_657, 10_007, 10_364, 10_728, 11_098, 11_477, 11_863, 12_259, 12_664, 13_080, 13_508, 13_948,
            14_402, 14_872, 15_358, 15_863, 16_389, 16_938, 17_514, 18_121, 18_762, 19_445, 20_175, 20_964, 21_823,
            22_770, 23_831, 25_045, 26_476, 28_241, 30_597, 34_322,
        ],
        [
            69, 208, 346, 484, 623, 761, 900, 1_039, 1_178, 1_317, 1_456, 1_595, 1_734, 1_874, 2_013, 2_153, 2_293,
            2_434, 2_574, 2_715, 2_856, 2_997, 3_139, 3_281, 3_423, 3_566, 3_709, 3_852, 3_996, 4_140, 4_285, 4_430,
            4_575, 4_721, 4_868, 5_015, 5_163, 5_311, 5_459, 5_609, 5_759, 5_909, 6_061, 6_213, 6_365, 6_519, 6_673,
            6_828, 6_984, 7_140, 7_298, 7_456, 7_615, 7_776, 7_937, 8_099, 8_263, 8_427, 8_593, 8_760, 8_928, 9_097,
            9_268, 9_440, 9_613, 9_788, 9_964, 10_142, 10_322, 10_503, 10_686, 10_870, 11_057, 11_245, 11_436, 11_628,
            11_823, 12_020, 12_219, 12_421, 12_625, 12_832, 13_042, 13_254, 13_470, 13_689, 13_911, 14_136, 14_365,
            14_598, 14_835, 15_077, 15_322, 15_572, 15_828, 16_088, 16_354, 16_626, 16_904, 17_189, 17_481, 17_780,
            18_088, 18_404, 18_730, 19_066, 19_413, 19_772, 20_144, 20_530, 20_933, 21_353, 21_792, 22_254, 22_740,
            23_255, 23_802, 24_387, 25_016, 25_699, 26_448, 27_278, 28_214, 29_291, 30_570, 32_159, 34_297, 37_712,
        ],
    ]

    /// The tables for 1 ... 8 bits. All coders share them.
    static let all = integers.map(NormalLevels.init)

    /// The bit patterns of the levels as floats. Zeros follow if there are fewer than eight, which the kernels load.
    let levels: UnsafePointer<UInt32>
    /// A lookup table for rounding, with one entry per cell of `edenCellWidth` integers. An entry is the bit pattern of
    /// the level nearest to the cell's middle, with the level's index in the lowest byte. That byte is free because a
    /// level has at most 16 significant bits.
    let cells: UnsafePointer<UInt32>
    /// The index of the cell that contains the largest level.
    let lastCell: UInt32

    private init(_ integers: [Int]) {
        let patterns = integers.map { Float($0).bitPattern }
        let levels = UnsafeMutablePointer<UInt32>.allocate(capacity: max(8, patterns.count))
        for k in 0..<max(8, patterns.count) { unsafe levels[k] = k < patterns.count ? patterns[k] : 0 }
        let last = integers[integers.count - 1] / edenCellWidth
        let cells = UnsafeMutablePointer<UInt32>.allocate(capacity: last + 1)
        var k = 0
        for cell in 0...last {
            // Move on while the cell's middle is above the midpoint of the levels k and k + 1.
            let twiceMiddle = (2 * cell + 1) * edenCellWidth
            while k + 1 < integers.count, twiceMiddle > integers[k] + integers[k + 1] { k += 1 }
            unsafe cells[cell] = patterns[k] | UInt32(k)
        }
        unsafe self.levels = UnsafePointer(levels)
        unsafe self.cells = UnsafePointer(cells)
        lastCell = UInt32(last)
    }
}
