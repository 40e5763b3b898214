// Shows how a codec encodes and decodes a few numbers, for `relaxed codecs CODEC --encode`. Runs on the main thread.

import CommandOptions
import Compression
import Platform
import Reporting

/// A vector, its message, and the vector that a receiver decodes (Figure 3.1 of the book).
struct EncodedExample: JSONRecord {
    private let codec: String
    private let seed: UInt64
    private let values: [Float]
    private let message: [UInt8]
    private let decoded: [Float]
    /// The quantization levels (the book's "knobs") of each bucket; nil if the codec has none.
    private let buckets: [KnobBucket]?

    /// Encodes and decodes `numbers`, a list separated by commas.
    init(_ numbers: String, codec name: String, seed: UInt64) throws(InputError) {
        let place = "\(Options.tools.encode)"
        let values = try numbers.split(separator: ",", omittingEmptySubsequences: false).map {
            text throws(InputError) -> Float in
            let words = text.split(separator: " ")
            if words.count == 1, let value = Float(words[0]), value.isFinite { return value }
            throw InputError(
                at: place, found: TextLines.shown(text), expected: "finite float32 numbers, separated by commas")
        }
        let codec = try CodecConfiguration(parsing: name, option: "relaxed codecs").makeCodec(count: values.count)
        var message = [UInt8](repeating: 0, count: codec.maximumEncodedBytes)
        var decoded = values
        do throws(CodecError) {
            var elements = message.mutableSpan
            var space = unsafe elements.mutableBytes
            let length = try codec.encode(values.span, draw: CodecDraw(seed: seed), into: &space)
            message.removeLast(message.count - length)
            var target = decoded.mutableSpan
            try unsafe codec.decode(message.span.bytes, into: &target)
        } catch { throw InputError(at: "\(place):", "\(error)") }
        self.codec = codec.name
        self.seed = seed
        self.values = values
        self.message = message
        self.decoded = decoded
        buckets = KnobBucket.all(in: message, of: codec)
    }

    var json: JSONObject {
        [
            "codec": codec, "seed": seed, "values": values, "decoded": decoded, "bytes": message.count,
            "message": hexadecimal(message[...]).joined(), "knobs": buckets?.map(\.knobs),
            "codes": buckets?.flatMap(\.codes),
        ]
    }

    var text: String {
        let codes = buckets?.flatMap(\.codes)
        var table = TextTable(
            [.number("value")] + (codes == nil ? [] : [.number("code")]) + [.number("decoded"), .number("error")])
        for i in values.indices {
            let code: [String] = codes.map { ["\($0[i])"] } ?? []
            table.append([number(values[i])] + code + [number(decoded[i]), number(decoded[i] - values[i])])
        }
        var lines = ["\(codec): \(4 * values.count) bytes of floats become \(message.count)"]
        for (index, bucket) in (buckets ?? []).enumerated() {
            let name = buckets?.count == 1 ? "knobs" : "knobs of bucket \(index)"
            lines.append("\(name): " + shortened(bucket.knobs.map(number), to: 16))
        }
        let bytes = [
            "header: " + hexadecimal(message[..<CodecHeader.byteCount]).joined(separator: " "),
            "payload: " + shortened(hexadecimal(message[CodecHeader.byteCount...]), to: 64),
        ]
        return lines.joined(separator: "\n").wrapped() + "\n" + table.rendered() + "\n"
            + bytes.joined(separator: "\n").wrapped() + "\n"
    }

    private func number(_ value: Float) -> String { Quantity.number(Double(value), digits: 4) }

    private func hexadecimal(_ bytes: ArraySlice<UInt8>) -> [String] {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
    }

    private func shortened(_ words: [String], to most: Int) -> String {
        let shown = words.count <= most ? words : Array(words.prefix(most / 2)) + ["..."] + words.suffix(most / 2)
        return shown.joined(separator: " ")
    }
}
