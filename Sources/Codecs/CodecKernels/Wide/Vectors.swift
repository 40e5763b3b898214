// Loads, stores and packs the vectors of the codecs' "wide" (SIMD) kernels, and draws random words for them.
//
// This folder is compiled twice, into CodecKernels and into KernelsAVX512. The rules in Kernels/Wide/Registers.swift
// apply to all its files. In all of them, a "row" is 16 floats or words, one in each lane: `Floats` or `Words`.
// A "part" is the slice of a row that fills one register, `LaneWords`. A row has two parts with AVX2, one with AVX-512.

internal import CPlatformShims

@inline(__always) func bits(of v: Floats) -> Words { unsafe unsafeBitCast(v, to: Words.self) }
@inline(__always) func floats(of v: Words) -> Floats { unsafe unsafeBitCast(v, to: Floats.self) }

@inline(__always) func load(_ from: UnsafePointer<Float>) -> Floats {
    unsafe UnsafeRawPointer(from).loadUnaligned(as: Floats.self)
}

@inline(__always) func storeFloats(_ values: Floats, to target: UnsafeMutablePointer<Float>) {
    unsafe UnsafeMutableRawPointer(target).storeBytes(of: values, as: Floats.self)
}

/// Writes with non-temporal stores, which bypass the caches. `target` must be aligned to 16 bytes.
@inline(__always) func streamFloats(_ values: Floats, to target: UnsafeMutablePointer<Float>) {
    unsafe relaxed_stream4(target, values.lowHalf.lowHalf)
    unsafe relaxed_stream4(target + 4, values.lowHalf.highHalf)
    unsafe relaxed_stream4(target + 8, values.highHalf.lowHalf)
    unsafe relaxed_stream4(target + 12, values.highHalf.highHalf)
}

/// Prefetches the two rows that lie `prefetchDistance` floats after `x`.
@inline(__always) func prefetchTwoRows(after x: UnsafePointer<Float>) {
    unsafe relaxed_prefetch(x + prefetchDistance)
    unsafe relaxed_prefetch(x + (prefetchDistance &+ 16))
}

/// The sum of the lanes, computed by repeatedly adding the upper half to the lower half.
@inline(__always) func total(_ sums: SIMD8<Double>) -> Double {
    let four = sums.lowHalf + sums.highHalf
    return (four.x + four.z) + (four.y + four.w)
}

/// The sum of the lanes, computed by repeatedly adding the upper half to the lower half.
@inline(__always) func total(_ sums: Floats) -> Float {
    let eight = sums.lowHalf + sums.highHalf
    let four = eight.lowHalf + eight.highHalf
    return (four.x + four.z) + (four.y + four.w)
}

/// How a decoder writes its floats to the target.
enum Sink {
    /// A normal store, a non-temporal store (only to addresses aligned to 16 bytes), or an addition to the target.
    case store, stream, add

    @inline(__always) init(streaming: Bool, adding: Bool) { self = adding ? .add : streaming ? .stream : .store }

    /// Stores 16 floats at `target`, or adds them times `scale`.
    @inline(__always) func put(_ values: Floats, at target: UnsafeMutablePointer<Float>, scale: Floats) {
        switch self {
        case .store: unsafe storeFloats(values, to: target)
        case .stream: unsafe streamFloats(values, to: target)
        case .add: unsafe storeFloats(relaxed_fma16(values, scale, load(target)), to: target)
        }
    }
}

/// Random words for one part of successive rows. They equal those of `DrawBits`, which makes blocks of four words.
/// Block i is three rounds of AES, applied to the 128-bit counter base + i * increment.
///
/// Row r uses the blocks 4 r ..< 4 r + 4. With AVX2, part 0 uses the first two of them and part 1 the last two.
struct RandomRows {
    // The two halves of the increment from one block's counter to the next, as in `DrawBits`.
    private static var lowIncrement: UInt64 { @inline(__always) get { 0x9E37_79B9_7F4A_7C15 } }
    private static var highIncrement: UInt64 { @inline(__always) get { 0xBB67_AE85_84CA_A73B } }

    #if KERNELS_AVX512
        private var counter: SIMD8<UInt64>
        private let key: SIMD8<UInt64>
    #else
        private var counter: SIMD4<UInt64>
        private let key: SIMD4<UInt64>
    #endif

    /// Starts at the row whose first block is `block`. `state` holds base and key of the `DrawBits`, two words each;
    /// nil if nothing will be drawn.
    @inline(__always) init(_ state: UnsafePointer<UInt64>?, block: UInt64, part: Int) {
        guard let state = unsafe state else {
            #if KERNELS_AVX512
                counter = SIMD8()
                key = SIMD8()
            #else
                counter = SIMD4()
                key = SIMD4()
            #endif
            return
        }
        let firstBlock = block &+ UInt64(truncatingIfNeeded: 2 &* part)
        let low = Self.lowIncrement
        let high = Self.highIncrement
        // (a, b) is the counter of the first block, and (k, l) is the key.
        let a = unsafe state[0] &+ firstBlock &* low
        let b = unsafe state[1] &+ firstBlock &* high
        let k = unsafe state[2]
        let l = unsafe state[3]
        #if KERNELS_AVX512
            counter = SIMD8(
                a, b, a &+ low, b &+ high, a &+ 2 &* low, b &+ 2 &* high, a &+ 3 &* low, b &+ 3 &* high)
            key = SIMD8(k, l, k, l, k, l, k, l)
        #else
            counter = SIMD4(a, b, a &+ low, b &+ high)
            key = SIMD4(k, l, k, l)
        #endif
    }

    /// The words of the next row.
    @inline(__always) mutating func next() -> LaneWords { next(SingleRounds.self) }

    @inline(__always) mutating func next<R: Rounds>(_: R.Type) -> LaneWords {
        if R.drawsNothing { return LaneWords(repeating: 0x8000_8000) }
        // Each row advances the counters by four blocks.
        let low = 4 &* Self.lowIncrement
        let high = 4 &* Self.highIncrement
        #if KERNELS_AVX512
            let words = relaxed_aes_round4(relaxed_aes_round4(relaxed_aes_round4(counter, key), key), key)
            counter = counter &+ SIMD8(low, high, low, high, low, high, low, high)
        #else
            let words = R.scramble(counter, key)
            counter = counter &+ SIMD4(low, high, low, high)
        #endif
        return unsafe unsafeBitCast(words, to: LaneWords.self)
    }
}

/// A way to run the AES rounds for two random blocks of a `DrawBits`. Each way is a type and not a value, so that the
/// compiler generates a separate loop for each. One loop with all of them would be too large to be inlined.
protocol Rounds {
    /// Whether nothing is drawn. Both 16-bit halves of each word are then 0x8000, which stands for 1/2, so that values
    /// are rounded to the nearest.
    static var drawsNothing: Bool { get }
    static func scramble(_ counters: SIMD4<UInt64>, _ keys: SIMD4<UInt64>) -> SIMD4<UInt64>
}

enum NoRounds: Rounds {
    static var drawsNothing: Bool { @inline(__always) get { true } }
    @inline(__always) static func scramble(_ counters: SIMD4<UInt64>, _: SIMD4<UInt64>) -> SIMD4<UInt64> { counters }
}

/// Computes the two random blocks one after the other, with the ordinary AES instruction.
enum SingleRounds: Rounds {
    static var drawsNothing: Bool { @inline(__always) get { false } }
    @inline(__always) static func scramble(_ counters: SIMD4<UInt64>, _ keys: SIMD4<UInt64>) -> SIMD4<UInt64> {
        #if KERNELS_AVX512
            // Never called: with AVX-512, `RandomRows` computes four blocks at once.
            counters
        #else
            SIMD4(
                lowHalf: randomBlock(counters.lowHalf, keys.lowHalf),
                highHalf: randomBlock(counters.highHalf, keys.highHalf))
        #endif
    }
}

/// Computes an AES round of both blocks with one VAES instruction, for processors such as Zen 3 that have VAES but no
/// AVX-512.
enum PairedRounds: Rounds {
    static var isAvailable: Bool { partCount == 2 && relaxed_has_aes_round2() != 0 }
    static var drawsNothing: Bool { @inline(__always) get { false } }

    @inline(__always) static func scramble(_ counters: SIMD4<UInt64>, _ keys: SIMD4<UInt64>) -> SIMD4<UInt64> {
        relaxed_aes_round2(relaxed_aes_round2(relaxed_aes_round2(counters, keys), keys), keys)
    }
}

/// Random words for whole rows of 16 lanes. With AVX2, this combines one `RandomRows` for each half of the row.
struct RandomWords {
    private var first: RandomRows
    #if !KERNELS_AVX512
        private var second: RandomRows
    #endif

    @inline(__always) init(_ state: UnsafePointer<UInt64>?, block: UInt64) {
        first = unsafe RandomRows(state, block: block, part: 0)
        #if !KERNELS_AVX512
            second = unsafe RandomRows(state, block: block, part: 1)
        #endif
    }

    @inline(__always) mutating func next() -> Words {
        #if KERNELS_AVX512
            first.next()
        #else
            Words(lowHalf: first.next(), highHalf: second.next())
        #endif
    }
}

/// Packs codes lane by lane: each lane fills 32-bit words from the lowest bit on, and the words of the 16 lanes are
/// interleaved.
@unsafe struct LanePacker {
    private var to: UnsafeMutableRawPointer
    /// Each lane's unfinished word, whose low `filled` bits hold codes.
    private var word = LaneWords()
    private var filled: UInt32 = 0

    /// Starts writing at `out`. The output consists of rows of 64 bytes, and this packer fills one `part` of each.
    @inline(__always) init(_ out: UnsafeMutableRawPointer, part: Int) {
        unsafe to = out + 4 &* part &* LaneWords.scalarCount
    }

    /// Appends a code of 1 ... 32 bits to each lane. It may begin in one word and end in the next.
    @inline(__always) mutating func put(_ code: LaneWords, bits: UInt32) {
        unsafe word = word | left(code, filled)
        unsafe filled &+= bits
        guard unsafe filled >= 32 else { return }
        unsafe to.storeBytes(of: word, as: LaneWords.self)
        unsafe to += 64
        unsafe filled &-= 32
        // The next word begins with the high bits of the code that did not fit.
        unsafe word = filled == 0 ? LaneWords() : right(code, bits &- filled)
    }
}

/// Unpacks the codes that a `LanePacker` has written, all lanes at once.
@unsafe struct LaneReader {
    private var from: UnsafeRawPointer
    /// Each lane's current word, shifted so that its `bitsLeft` unread bits are the lowest.
    private var word = Words()
    private var bitsLeft: UInt32 = 0

    @inline(__always) init(_ from: UnsafeRawPointer) { unsafe self.from = from }

    /// The next code of 1 ... 32 bits of each lane, in the low bits. The caller must mask the bits above it.
    @inline(__always) mutating func next(bits: UInt32) -> Words {
        let unread = unsafe word
        guard unsafe bitsLeft < bits else {
            unsafe word = relaxed_shift_right16(word, bits)
            unsafe bitsLeft &-= bits
            return unread
        }
        let nextWord = unsafe from.loadUnaligned(as: Words.self)
        unsafe from += 64
        let code = unsafe unread | relaxed_shift_left16(nextWord, bitsLeft)
        let bitsOfNextWord = unsafe bits &- bitsLeft
        unsafe word = bitsOfNextWord == 32 ? Words() : relaxed_shift_right16(nextWord, bitsOfNextWord)
        unsafe bitsLeft &+= 32 &- bits
        return code
    }
}
