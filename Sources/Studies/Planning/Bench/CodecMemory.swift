// Estimates the memory of a benchmark of codecs, and refuses messages that may not fit.

import Compression
import Platform
import Reporting

/// The memory that some workers need to measure some codecs.
struct CodecMemory {
    /// The size of a message is extrapolated from a vector of at most this many floats.
    private static let sampleCount = 1 << 16
    /// A message counts as at most twice its vector. So does that of a codec for matrices, which refuses the sample.
    private static let mostMessageBytesPerFloat = 8

    let configurations: [CodecConfiguration]
    let workers: Int

    /// The bytes that all workers need for vectors of `count` floats.
    ///
    /// Each worker has an input, a result and a message, and worker 0 has a second result. A codec's buffers take at most
    /// half a vector and half a message.
    func bytes(forFloats count: Int) -> Int {
        let floatBytes = MemoryLayout<Float>.size
        let vectorBytesPerFloat = 2.5 * Double(floatBytes)
        let messageBytesPerFloat = 1.5 * largestMessageBytesPerFloat(count: count)
        let workerBytesPerFloat = Int((vectorBytesPerFloat + messageBytesPerFloat).rounded(.up))
        return count.multiplied(by: floatBytes + workerBytesPerFloat * workers)
    }

    /// The largest message of any codec, per float of a vector of `count` floats.
    private func largestMessageBytesPerFloat(count: Int) -> Double {
        let sample = max(1, min(count, Self.sampleCount))
        let messageBytes = configurations.map { configuration in
            let bytes = try? configuration.makeCodec(shape: [sample]).maximumEncodedBytes
            return bytes ?? Self.mostMessageBytesPerFloat * sample
        }
        let largest = Double(messageBytes.max() ?? 0) / Double(sample)
        return min(Double(Self.mostMessageBytesPerFloat), largest)
    }

    /// Throws if a codec cannot encode one of the shapes, or if its messages could be too large. The messages of all
    /// workers together may take a third of `freeBytes`, which leaves room for the codec's buffers.
    func checkMessages(ofShapes shapes: [[Int]], freeBytes: Int?) throws(InputError) {
        let limit = freeBytes.map { $0 / 3 / workers }
        for configuration in configurations {
            for shape in shapes {
                let messageBytes = try configuration.makeCodec(shape: shape).maximumEncodedBytes
                guard let limit, messageBytes > limit else { continue }
                let scope = workers > 1 ? " for each worker" : ""
                throw InputError(
                    at: "\(Setting.codec)",
                    found: "\(configuration) with messages of up to \(Quantity.bytes(messageBytes))",
                    expected: "at most \(Quantity.bytes(limit)), a third of the free memory\(scope)")
            }
        }
    }
}
