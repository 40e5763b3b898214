// The plain loops for `relaxed bench codecs`. One worker thread runs them.

import Benchmarks
import Compression
import Kernels
import Platform

struct CodecLoops: Instrument {
    let placement: Placement
    /// The speed of these codecs does not depend on the numbers.
    private static let codecs = ["bf16", "quantize:bits=4", "sign"]

    init(on machine: Topology) throws { placement = try Placement(.physicalFirst, workers: 1, on: machine) }

    private struct Row: Decodable {
        let givenCodec: String
        let encodeBytesPerSecond, decodeBytesPerSecond, decodeAddBytesPerSecond: Double
        let copyBytesPerSecond, nonTemporalCopyBytesPerSecond, readBytesPerSecond: Double
    }

    func reported(bytes: Int, isReversed: Bool) throws -> Times {
        let names = isReversed ? Self.codecs.reversed() : Self.codecs
        var request = BenchmarkRequest(codecs: try names.map { try CodecConfiguration(parsing: $0) })
        request.draws = 2
        request.input = Self.numbers
        request.iterations = min(200, max(3, (128 << 20) / bytes))
        request.placements = [placement.cpuList]
        var times = Times()
        for row in try request.rows(bytes: bytes) as [Row] {
            var rates = [
                "\(row.givenCodec) encode": row.encodeBytesPerSecond,
                "\(row.givenCodec) decode": row.decodeBytesPerSecond,
                "\(row.givenCodec) add": row.decodeAddBytesPerSecond,
            ]
            // Every row has these three. This row comes first in one order, and last in the other.
            if row.givenCodec == Self.codecs[0] {
                rates["memcpy"] = row.copyBytesPerSecond
                rates["nt copy"] = row.nonTemporalCopyBytesPerSecond
                rates["read"] = row.readBytesPerSecond
            }
            times.merge(rates.mapValues { Double(bytes) / $0 }) { $1 }
        }
        return times
    }

    private static let numbers: [Float] = {
        var stream = RandomStream(seed: 1)
        return (0..<1 << 16).map { _ in Float(stream.nextNormal()) }
    }()

    func plain(bytes: Int) throws -> Times { try placement.results { _ in try Self.loops(count: bytes / 4) }[0] }

    private static func loops(count: Int) throws -> Times {
        let input = try PageBuffer<Float>(count: count, hugePages: true)
        let output = try PageBuffer<Float>(count: count, hugePages: true)
        for i in 0..<count { unsafe input.pointer[i] = numbers[i % numbers.count] }
        let calls = callsOfBatch(bytes: 4 * count, most: 2_000)
        var times = Times()
        func time(_ name: String, _ call: (Int) throws -> Void) rethrows {
            times[name] = try secondsPerCall(calls: calls) { for index in 0..<calls { try call(index) } }
        }
        for name in codecs {
            let codec = try CodecConfiguration(parsing: name).makeCodec(count: count)
            let message = try PageBuffer<UInt8>(count: codec.maximumEncodedBytes, hugePages: true)
            var length = 0
            try time("\(name) encode") { step in
                var bytes = unsafe MutableRawSpan(_unsafeStart: message.pointer, byteCount: message.count)
                length = try unsafe codec.encode(
                    Span(_unsafeStart: input.pointer, count: count), draw: CodecDraw(seed: 1, step: UInt64(step)),
                    into: &bytes)
            }
            try time("\(name) decode") { _ in
                var vector = unsafe MutableSpan(_unsafeStart: output.pointer, count: count)
                try unsafe codec.decode(RawSpan(_unsafeStart: message.pointer, byteCount: length), into: &vector)
            }
            try time("\(name) add") { _ in
                var vector = unsafe MutableSpan(_unsafeStart: output.pointer, count: count)
                try unsafe codec.decode(
                    RawSpan(_unsafeStart: message.pointer, byteCount: length), adding: 1, to: &vector)
            }
        }
        time("memcpy") { _ in copy(input, to: output) }
        time("nt copy") { _ in unsafe copyPastCaches(into: output.pointer, from: input.pointer, count: count) }
        time("read") { _ in read(input, into: output) }
        return times
    }

    /// Not inlined, and with a store, so that the compiler cannot compute one sum for all calls.
    @inline(never) private static func read(
        _ input: borrowing PageBuffer<Float>, into output: borrowing PageBuffer<Float>
    ) {
        unsafe output.pointer[0] = sum(input.pointer, count: input.count)
    }
}
