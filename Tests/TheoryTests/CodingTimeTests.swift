import Compression
import Platform
import Testing
import Theory

/// The time that a codec takes, on a clock that only the codec moves.
@Suite struct CodingTimeTests {
    /// A clock that stands still unless it is moved.
    private final class ManualClock: Sendable {
        private let time = Locked<UInt64>(0)

        var nanoseconds: UInt64 { time.withLock { $0 } }
        func advance(by duration: Int) { time.withLock { $0 += UInt64(duration) } }
    }

    /// A codec that takes 3 ns to encode a float and 5 ns to decode it. In two of three draws, something delays it by a
    /// millisecond.
    private final class TimedCodec: Codec {
        let count: Int
        private let clock: ManualClock

        let isUnbiased: Bool
        /// The nanoseconds that each encoding takes in addition, whatever its length.
        private let overhead: Int

        init(count: Int, clock: ManualClock, isUnbiased: Bool = false, overhead: Int = 0) {
            self.count = count
            self.clock = clock
            self.isUnbiased = isUnbiased
            self.overhead = overhead
        }

        var name: String { "timed" }
        var maximumEncodedBytes: Int { 8 }
        var hasFixedSize: Bool { true }
        var relativeErrorBound: Double? { nil }

        func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int
        {
            try check(vector, bytes)
            clock.advance(by: overhead + 3 * count + (draw.step.isMultiple(of: 3) ? 0 : 1_000_000))
            return maximumEncodedBytes
        }

        func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
            try check(vector)
            clock.advance(by: 5 * count)
        }

        func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
            try decode(bytes, into: &vector)
        }
    }

    @Test(arguments: [1_000, 3_000])
    func `the result is the mean of encoding and decoding, for a megabyte of floats and without disturbances`(
        elements: Int
    ) throws {
        let clock = ManualClock()
        let codec = CodecConfiguration("timed") { count in TimedCodec(count: count, clock: clock) }
        let time = try codec.codingTime(elements: elements) { clock.nanoseconds }
        // 4 ns per float, of which a megabyte has 250,000.
        #expect(abs(time.secondsPerMegabyte / 1e-3 - 1) < 1e-12)
        #expect(time.standardError == 0)
    }

    /// Error feedback decodes each message once more, to find its error.
    @Test(arguments: [(2, true, 3 + 2 + 5), (8, true, 3 + 8 + 5), (8, false, 3 + 8 + 5 + 5)])
    func `advice times the chunks of N workers, and the error feedback of a biased codec`(
        workers: Int, isUnbiased: Bool, nanosecondsPerFloat: Int
    ) throws {
        let clock = ManualClock()
        let codec = CodecConfiguration("timed") {
            TimedCodec(count: $0, clock: clock, isUnbiased: isUnbiased, overhead: 8_000)
        }
        let time = try codec.codingTime(parameters: 8_000, workers: workers) { clock.nanoseconds }
        #expect(abs(time.secondsPerMegabyte / (Double(nanosecondsPerFloat) / 2 * 250_000e-9) - 1) < 1e-12)
    }
}
