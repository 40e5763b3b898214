// Describes an array in memory whose numbers have not been converted. Any thread may read it.

package import Platform

/// An array of any type of number, at any address.
@safe package struct RawArray: @unchecked Sendable {
    // Sendable: nobody writes to the memory while the library reads it.

    let header: NPYHeader
    let bytes: UnsafeRawBufferPointer
    /// The owner of the memory; nil if a program has lent it.
    private let pages: ValuePages<UInt8>?

    var count: Int { unsafe bytes.count / header.type.byteCount }

    /// An array of a program. `type` is NumPy's code, such as `<f8`.
    package init(_ name: String, type: String, shape: [Int], isColumnMajor: Bool, at start: UnsafeRawPointer?)
        throws(InputError)
    {
        header = try NPYHeader(name: name, code: type, shape: shape, isColumnMajor: isColumnMajor)
        let byteCount = try header.byteCount(name: name)
        if byteCount > 0, unsafe start == nil { throw InputError(at: name, "is a null pointer") }
        unsafe bytes = UnsafeRawBufferPointer(start: start, count: byteCount)
        pages = nil
    }

    /// Reads an NPY file.
    init(_ name: String, reading reader: ByteReader) throws(InputError) {
        header = try NPYHeader(name: name, reader)
        let wanted = try header.byteCount(name: name)
        let pages = ValuePages(try PageBuffer<UInt8>(count: wanted, hugePages: true))
        let byte = NumberType(kind: .unsigned, byteCount: 1)
        let found = unsafe try reader.numbers(wanted, byte, into: pages.buffer.pointer) + reader.skipRest()
        if found != wanted { throw InputError(at: name, found: "\(found) bytes of numbers", expected: "\(wanted)") }
        unsafe bytes = UnsafeRawBufferPointer(start: pages.buffer.pointer, count: wanted)
        self.pages = pages
    }

    /// One number, for messages.
    subscript(index: Int) -> Double {
        var number = 0.0
        unsafe copy(index..<index + 1, into: &number)
        return number
    }

    func copy<Value: BinaryFloatingPoint>(_ range: Range<Int>, into target: UnsafeMutablePointer<Value>) {
        guard let start = unsafe address(of: range) else { return }
        unsafe header.type.convert(range.count, at: start, into: target)
    }

    /// Copies integers. Returns whether all of them are from 0 to `limit`. Otherwise the copy is useless.
    func copy<Value: FixedWidthInteger>(
        _ range: Range<Int>, into target: UnsafeMutablePointer<Value>, atMost limit: Int
    )
        -> Bool
    {
        guard let start = unsafe address(of: range) else { return true }
        return unsafe header.type.convert(range.count, at: start, into: target, atMost: limit)
    }

    /// Nil if the range is empty.
    private func address(of range: Range<Int>) -> UnsafeRawPointer? {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "numbers beyond an array")
        return unsafe range.isEmpty ? nil : bytes.baseAddress! + range.lowerBound * header.type.byteCount
    }
}
