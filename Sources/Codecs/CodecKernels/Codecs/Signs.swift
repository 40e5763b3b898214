// Calls the sign kernels for the processor's instruction set. Any thread may run this code on memory that no other
// thread uses meanwhile.

internal import CPlatformShims
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Encodes floats as their signs, one bit each, with a scale for each bucket.
package enum Signs {
    /// The state of error feedback: a vector u, and a scale for each bucket. It represents the residual
    /// r = u - scale * sign(u).
    package typealias Feedback = (u: UnsafeMutablePointer<Float>, scales: UnsafeMutablePointer<Float>)

    /// Encodes a vector in buckets of `bucket` floats, a multiple of 8. Each bucket consists of its scale as a float32
    /// and one bit per float, set if x < 0.
    ///
    /// Returns the start of the first bucket with a float that is not finite, if any.
    ///
    /// - `l2`: whether the scale is the l2 norm rather than the mean of |x|.
    /// - `feedback`: if given, the function encodes v = x + factor * r. It then stores v and its scales as the new
    ///   state, up to the first bucket that is not finite.
    package static func encode(
        _ x: UnsafePointer<Float>, count: Int, bucket: Int, l2: Bool, feedback: Feedback?, factor: Float,
        into out: UnsafeMutableRawPointer, instructions: InstructionSet
    ) -> Int? {
        var failedStart = 0  // The kernels return -1 on success.
        #if arch(x86_64)
            if instructions == .avx512 {
                failedStart = unsafe KernelsAVX512.wideEncodeSigns(
                    x, count: count, bucket: bucket, l2: l2, feedback: feedback, factor: factor, into: out)
                return failedStart < 0 ? nil : failedStart
            }
        #endif
        failedStart = unsafe wideEncodeSigns(
            x, count: count, bucket: bucket, l2: l2, feedback: feedback, factor: factor, into: out)
        return failedStart < 0 ? nil : failedStart
    }

    /// Converts the state of error feedback to the residual itself: `count` floats, followed by scales of zero.
    package static func settle(
        _ feedback: UnsafeMutablePointer<Float>, count: Int, bucket: Int, instructions: InstructionSet
    ) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideSettleSigns(feedback, count: count, bucket: bucket)
            }
        #endif
        unsafe wideSettleSigns(feedback, count: count, bucket: bucket)
    }

    /// Decodes `count` floats into y, or adds them times `scale`. Returns the offset of the first invalid byte, if
    /// any.
    ///
    /// Large vectors are written with non-temporal stores.
    package static func decode(
        _ bytes: UnsafeRawPointer, count: Int, bucket: Int, adding: Bool, scale: Float,
        into y: UnsafeMutablePointer<Float>, instructions: InstructionSet
    ) -> Int? {
        let streaming = !adding && count >= StreamingStore.leastCount && UInt(bitPattern: y) % 16 == 0
        defer { if streaming { relaxed_store_fence() } }
        var invalidOffset = 0  // The kernels return -1 on success.
        #if arch(x86_64)
            if instructions == .avx512 {
                invalidOffset = unsafe KernelsAVX512.wideDecodeSigns(
                    bytes, count: count, bucket: bucket, streaming: streaming, adding: adding, scale: scale, into: y)
                return invalidOffset < 0 ? nil : invalidOffset
            }
        #endif
        invalidOffset = unsafe wideDecodeSigns(
            bytes, count: count, bucket: bucket, streaming: streaming, adding: adding, scale: scale, into: y)
        return invalidOffset < 0 ? nil : invalidOffset
    }
}
