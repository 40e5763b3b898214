// Converts the numbers of an array file to the elements of a matrix.

/// An element of a matrix that can be read from an array file.
protocol ArrayElement: DenseElement {
    /// Converts `count` numbers at `raw` from the file's `type` to `Self`, which must be able to hold them all. `raw`
    /// need not be aligned.
    static func take(
        _ count: Int, _ type: NumberType, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<Self>)
}

extension UInt8: ArrayElement {
    static func take(
        _ count: Int, _ type: NumberType, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<UInt8>
    ) {
        precondition(type.isByte, "the numbers do not fit into bytes")
        unsafe UnsafeMutableRawPointer(target).copyMemory(from: raw, byteCount: count)
    }
}

extension Float: ArrayElement {
    static func take(
        _ count: Int, _ type: NumberType, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<Float>
    ) { unsafe type.convert(count, at: raw, into: target) }
}

extension Double: ArrayElement {
    static func take(
        _ count: Int, _ type: NumberType, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<Double>
    ) { unsafe type.convert(count, at: raw, into: target) }
}
