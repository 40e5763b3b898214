// Names the five floats that describe how a bucket is quantized.

/// Indices into the constants of a bucket, which `Quantizer` passes to the SIMD kernels as an array of floats.
///
/// Encoding turns x into the fixed-point number (x * scale + offset) * factor, whose integer part is the code. Decoding
/// turns code c into low + c * step.
enum BucketConstant {
    /// The value of code 0.
    static var low: Int { @inline(__always) get { 0 } }
    /// The distance between the values of neighbouring codes. With one bit, it is the value of code 1 instead.
    static var step: Int { @inline(__always) get { 1 } }
    /// The offset that moves the scaled `low` to zero, normally -low * scale.
    static var offset: Int { @inline(__always) get { 2 } }
    /// A power of two that keeps very large or very small floats from overflowing or underflowing. Usually 1.
    static var scale: Int { @inline(__always) get { 3 } }
    /// The factor that converts a scaled distance from `low` to fixed point.
    static var factor: Int { @inline(__always) get { 4 } }
    /// The number of constants.
    static var count: Int { @inline(__always) get { 5 } }
}
