// Implements the functions of relaxed.h for codecs. The header documents them.

import CRelaxed
import Compression
import Platform

/// The object behind a codec handle. Calls on the same handle run one at a time.
private final class OpenCodec: @unchecked Sendable {
    // Sendable: `coder` is only used under the lock.

    static let open = Handles<OpenCodec>("codec")

    private let lock = FutexLock()
    private let coder: ArrayCoder

    init(_ coder: ArrayCoder) { self.coder = coder }

    static func with(_ handle: UInt64, _ body: (ArrayCoder) throws -> Void) -> Int32 {
        perform {
            let codec = try open[handle]
            try codec.lock.withLock { try body(codec.coder) }
        }
    }
}

@_cdecl("relaxed_codec_open")
public func openCodec(_ name: UnsafePointer<CChar>?, _ hasFeedback: Int32, _ codec: UnsafeMutablePointer<UInt64>?)
    -> Int32
{
    perform {
        let codec = unsafe try checked(codec, "codec")
        unsafe codec.pointee = 0
        let configuration = unsafe try CodecConfiguration(parsing: text(name, "name"))
        unsafe codec.pointee = OpenCodec.open.add(OpenCodec(ArrayCoder(configuration, hasFeedback: hasFeedback != 0)))
    }
}

@_cdecl("relaxed_codec_close")
public func closeCodec(_ handle: UInt64) -> Int32 { perform { try OpenCodec.open.remove(handle) } }

@_cdecl("relaxed_encoded_bound")
public func encodedBound(
    _ handle: UInt64, _ shape: UnsafePointer<Int64>?, _ dimensions: Int32, _ capacity: UnsafeMutablePointer<Int>?
) -> Int32 {
    OpenCodec.with(handle) { coder in
        unsafe try checked(capacity, "capacity").pointee = coder.maximumBytes(shape: extents(shape, dimensions))
    }
}

@_cdecl("relaxed_encode")
public func encodeArray(
    _ handle: UInt64, _ values: UnsafePointer<Float>?, _ shape: UnsafePointer<Int64>?, _ dimensions: Int32,
    _ seed: UInt64, _ step: UInt64, _ stepSize: Double, _ bytes: UnsafeMutableRawPointer?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    OpenCodec.with(handle) { coder in
        let shape = unsafe try extents(shape, dimensions)
        let length = unsafe try checked(length, "length")
        guard stepSize > 0, stepSize.isFinite else {
            throw InputError(at: "step_size", found: "\(stepSize)", expected: "a positive number")
        }
        let values = unsafe try buffer(values, count: ArrayCoder.count(of: shape), "values")
        let room = unsafe try byteBuffer(bytes, capacity, apartFrom: values)
        unsafe length.pointee = try coder.encode(
            values.span, shape: shape, draw: CodecDraw(seed: seed, step: step), stepSize: stepSize,
            into: UnsafeMutableRawBufferPointer(mutating: room))
    }
}

@_cdecl("relaxed_encoded_shape")
public func encodedShape(
    _ bytes: UnsafeRawPointer?, _ length: Int, _ shape: UnsafeMutablePointer<Int64>?,
    _ dimensions: UnsafeMutablePointer<Int32>?
) -> Int32 {
    perform {
        let bytes = unsafe try byteBuffer(bytes, length)
        let found = unsafe try ArrayCoder.shape(of: bytes.bytes)
        let count = try checked(found.count, in: 0...RELAXED_MAX_DIMENSIONS, "the number of dimensions")
        unsafe try checked(dimensions, "dimensions").pointee = Int32(count)
        _ = unsafe try mutableBuffer(shape, count: count, "shape").update(fromContentsOf: found.map { Int64($0) })
    }
}

@_cdecl("relaxed_decode")
public func decodeArray(
    _ handle: UInt64, _ bytes: UnsafeRawPointer?, _ length: Int, _ values: UnsafeMutablePointer<Float>?, _ count: Int64
) -> Int32 {
    OpenCodec.with(handle) { coder in
        let values = unsafe try mutableBuffer(values, count: count, "values")
        let bytes = unsafe try byteBuffer(bytes, length, apartFrom: UnsafeBufferPointer(values))
        var span = unsafe values.mutableSpan
        unsafe try coder.decode(bytes.bytes, into: &span)
    }
}

@_cdecl("relaxed_codec_residual")
public func residualOfCodec(_ handle: UInt64, _ residual: UnsafeMutablePointer<Float>?, _ count: Int64) -> Int32 {
    OpenCodec.with(handle) { unsafe try $0.copyResidual(to: mutableBuffer(residual, count: count, "residual")) }
}

@_cdecl("relaxed_codec_reset")
public func resetCodec(_ handle: UInt64) -> Int32 { OpenCodec.with(handle) { $0.reset() } }

/// Validates and copies the shape of a caller's array.
func extents(_ shape: UnsafePointer<Int64>?, _ dimensions: Int32) throws(InputError) -> [Int] {
    let count = try checked(dimensions, in: 0...RELAXED_MAX_DIMENSIONS, "dimensions")
    return unsafe Array(try buffer(shape, count: count, "shape")).map { Int($0) }
}

/// Throws if the bytes overlap `values`.
private func byteBuffer(
    _ bytes: UnsafeRawPointer?, _ count: Int, apartFrom values: UnsafeBufferPointer<Float>? = nil
) throws(InputError) -> UnsafeRawBufferPointer {
    let bytes = unsafe try buffer(bytes?.assumingMemoryBound(to: UInt8.self), count: UInt(bitPattern: count), "bytes")
    let bytesStart = Int(bitPattern: bytes.baseAddress)
    let valuesStart = unsafe Int(bitPattern: values?.baseAddress)
    let valuesEnd = unsafe valuesStart &+ MemoryLayout<Float>.size * (values?.count ?? 0)
    if bytesStart < valuesEnd && valuesStart < bytesStart &+ count {
        throw InputError(at: "bytes", "must not overlap the values")
    }
    return UnsafeRawBufferPointer(bytes)
}
