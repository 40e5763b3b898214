// Encodes the caller's arrays to containers and decodes them, in buffers that the caller provides. Only one thread at a
// time uses an instance.

package import Platform

/// Encodes and decodes containers that hold one tensor. It reuses its workspaces while the shape stays the same, and it
/// never copies the encoded payload.
package final class ArrayCoder {
    /// How error messages refer to a container.
    private static let place = "the encoded bytes"

    private let configuration: CodecConfiguration
    private let hasFeedback: Bool
    /// The codec for the most recent shape, and the name to store in containers, which is nil for an empty array.
    private var encoder: (shape: [Int], codec: any Codec, name: String?)?
    /// The latest head of `encoder`. Making one takes longer than encoding a small array, and most codecs need only one.
    private var latestHead: (payloadBytes: Int, bytes: [UInt8]) = (0, [])
    /// The state of error feedback, created by the first encoding. After that, the shape cannot change.
    private var feedback: ErrorFeedback?
    private var decoder: (name: String, codec: any Codec)?

    package init(_ configuration: CodecConfiguration, hasFeedback: Bool) {
        // `contracting` scales vectors down if error feedback would otherwise amplify the codec's error.
        self.configuration = hasFeedback ? configuration.contracting : configuration
        self.hasFeedback = hasFeedback
    }

    /// Forgets all earlier arrays.
    package func reset() {
        encoder = nil
        feedback = nil
        decoder = nil
    }

    // MARK: Encoding

    /// The number of floats in an array of this shape. Throws if an extent is negative, or if the array is too large.
    package static func count(of shape: [Int]) throws(InputError) -> Int {
        // `multiplied` saturates. Extents of 0 count as 1, so that the check also covers every partial product.
        guard shape.allSatisfy({ $0 >= 0 }), shape.reduce(1, { $0.multiplied(by: max(1, $1)) }) <= UInt32.max else {
            throw InputError(at: "the array", found: "the shape \(shape)", expected: "0 to \(UInt32.max) floats")
        }
        return shape.reduce(1, *)
    }

    /// The size of the buffer that `encode` needs for an array of this shape, in bytes.
    package func maximumBytes(shape: [Int]) throws(InputError) -> Int {
        let codec = try codec(for: shape)
        let checksumBytes = TensorContainer.end(CRC32()).count
        return latestHead.bytes.count + codec.maximumEncodedBytes + checksumBytes
    }

    /// Writes the container of a row-major array, and returns its length. `stepSize` is used by error feedback, and
    /// must be above 0.
    ///
    /// Throws `InputError` if the shape or the size of the buffer does not suit the codec, and `CodecError` if the
    /// codec rejects the values.
    package func encode(
        _ values: Span<Float>, shape: [Int], draw: CodecDraw, stepSize: Double,
        into bytes: UnsafeMutableRawBufferPointer
    ) throws -> Int {
        let needed = try maximumBytes(shape: shape)
        guard bytes.count >= needed else {
            throw InputError(at: "the buffer", found: "\(bytes.count) bytes", expected: "at least \(needed)")
        }
        let codec = try codec(for: shape)
        // The length of the head does not depend on the payload's length, so the head can be written afterwards.
        let payloadStart = latestHead.bytes.count
        if hasFeedback && feedback == nil { feedback = try ErrorFeedback(codec) }
        // Some codecs read only the elements that they sample. A non-finite value among the others would stay in the
        // residual.
        if hasFeedback && !codec.checksEveryElement, let i = values.indices.first(where: { !values[$0].isFinite }) {
            feedback?.reset()
            throw CodecError.notFinite(index: i, value: values[i])
        }
        var payloadBytes = 0
        if !values.isEmpty {
            var room = unsafe MutableRawSpan(
                _unsafeStart: bytes.baseAddress! + payloadStart, byteCount: codec.maximumEncodedBytes)
            payloadBytes =
                try feedback?.encode(values, stepSize: stepSize, draw: draw, into: &room)
                ?? codec.encode(values, draw: draw, into: &room)
        }
        let payloadEnd = payloadStart + payloadBytes
        if payloadBytes != latestHead.payloadBytes { makeHead(payloadBytes: payloadBytes) }
        unsafe bytes.copyBytes(from: latestHead.bytes)
        var checksum = CRC32()
        unsafe checksum.add(RawSpan(_unsafeBytes: bytes).extracting(first: payloadEnd))
        let end = TensorContainer.end(checksum)
        unsafe UnsafeMutableRawBufferPointer(rebasing: bytes[payloadEnd...]).copyBytes(from: end)
        return payloadEnd + end.count
    }

    /// Copies the residual, which error feedback will add to the next array. Throws if there is no residual of that
    /// length.
    package func copyResidual(to residual: UnsafeMutableBufferPointer<Float>) throws(InputError) {
        guard hasFeedback else { throw InputError(at: "the codec", "has no error feedback") }
        guard let feedback else { return unsafe residual.update(repeating: 0) }
        guard residual.count == feedback.codec.count else {
            throw InputError(at: "the buffer", found: "\(residual.count) floats", expected: "\(feedback.codec.count)")
        }
        feedback.withResidual { unsafe $0.withUnsafeBufferPointer { _ = unsafe residual.update(fromContentsOf: $0) } }
    }

    private func codec(for shape: [Int]) throws(InputError) -> any Codec {
        if let encoder, encoder.shape == shape { return encoder.codec }
        if let encoder, feedback != nil {
            throw InputError(
                at: "the array", found: "the shape \(shape)", expected: "\(encoder.shape), that of the residual")
        }
        let count = try Self.count(of: shape)
        encoder = nil
        try Self.requireMemory(floats: count)
        let codec = try configuration.makeCodec(shape: shape)
        // Store no codec name for an empty array: the name could include settings that are invalid when it is parsed
        // again.
        encoder = (shape, codec, count == 0 ? nil : codec.name)
        makeHead(payloadBytes: 0)
        return codec
    }

    /// Throws if a workspace as large as the array does not fit into memory. Small arrays are not checked, because
    /// querying the free memory takes longer than encoding them.
    private static func requireMemory(floats: Int) throws(InputError) {
        guard floats >= 1 << 24 else { return }
        var estimate = MemoryEstimate()
        estimate.add(MemoryLayout<Float>.size, times: floats)
        try estimate.requireFit(at: "the array", "a workspace for \(floats) floats")
    }

    /// Makes the bytes of a container that precede the payload, for the array shape that was used last.
    private func makeHead(payloadBytes: Int) {
        let ofTensor = TensorContainer.head(
            name: "tensor", type: "F32", codec: encoder?.name, shape: encoder?.shape ?? [], bytes: payloadBytes)
        latestHead = (payloadBytes, TensorContainer.start(tensorCount: 1) + ofTensor)
    }

    // MARK: Decoding

    /// Returns the shape of the array in a container.
    ///
    /// The checksum is usually not verified here. It is verified if the array is far larger than the container, because
    /// a damaged shape could make the caller allocate a lot of memory. It is also verified if the array is empty. In
    /// both cases the check is cheap.
    package static func shape(of bytes: RawSpan) throws(InputError) -> [Int] {
        let entry = try TensorContainer(parsing: bytes, name: place, comparesChecksum: false).onlyEntry()
        let isFarLargerThanContainer = entry.count / 256 > bytes.byteCount
        if entry.count == 0 || isFarLargerThanContainer {
            _ = try TensorContainer(parsing: bytes, name: place)
        }
        return entry.shape
    }

    /// Checks a container, and decodes it with the codec that it names.
    package func decode(_ bytes: RawSpan, into values: inout MutableSpan<Float>) throws(InputError) {
        let entry = try TensorContainer(parsing: bytes, name: Self.place).onlyEntry()
        guard values.count == entry.count else {
            throw InputError(at: "the buffer", found: "\(values.count) floats", expected: "\(entry.count)")
        }
        // Only an empty array can lack a codec, and then there is nothing to decode.
        guard let name = entry.codec, entry.count > 0 else { return }
        let canReuseDecoder = decoder?.name == name && decoder?.codec.count == entry.count
        if !canReuseDecoder {
            decoder = nil
            try Self.requireMemory(floats: entry.count)
            decoder = (name, try CodecConfiguration(parsing: name, option: Self.place).makeCodec(count: entry.count))
        }
        do { try decoder?.codec.decode(bytes.extracting(entry.payload), into: &values) } catch {
            throw InputError(at: Self.place + ":", "\(error)")
        }
    }
}
