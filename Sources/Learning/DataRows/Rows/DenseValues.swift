// Stores the numbers of a dense data set. The reading thread writes them; afterwards all threads read them.

public import Platform

/// A row-major matrix in the narrowest type that loses nothing. Doubles are kept so that columns can be centred before
/// they are rounded to floats.
@usableFromInline package enum DenseValues: Sendable {
    /// Each byte stands for the float that is nearest to byte / divisor.
    case bytes(ValuePages<UInt8>, divisor: Float)
    case floats(ValuePages<Float>)
    case doubles(ValuePages<Double>)

    package var count: Int {
        switch self {
        case .bytes(let pages, _): pages.buffer.count
        case .floats(let pages): pages.buffer.count
        case .doubles(let pages): pages.buffer.count
        }
    }

    /// Bytes of memory.
    var byteCount: Int {
        switch self {
        case .bytes(let pages, _): pages.buffer.count
        case .floats(let pages): 4 * pages.buffer.count
        case .doubles(let pages): 8 * pages.buffer.count
        }
    }

    @inlinable package subscript(place: Int) -> Double { unsafe numbers[place] }

    /// A raw pointer to the values, which threads can share without reference counting.
    @usableFromInline @unsafe package enum Numbers {
        case bytes(UnsafePointer<UInt8>, divisor: Float)
        case floats(UnsafePointer<Float>)
        case doubles(UnsafePointer<Double>)

        @inlinable @inline(__always) package subscript(place: Int) -> Double {
            switch unsafe self {
            case .bytes(let values, let divisor): unsafe Double(Float(values[place]) / divisor)
            case .floats(let values): unsafe Double(values[place])
            case .doubles(let values): unsafe values[place]
            }
        }
    }

    /// Valid while `self` exists.
    @inlinable package var numbers: Numbers {
        switch self {
        case .bytes(let pages, let divisor): unsafe .bytes(pages.buffer.pointer, divisor: divisor)
        case .floats(let pages): unsafe .floats(pages.buffer.pointer)
        case .doubles(let pages): unsafe .doubles(pages.buffer.pointer)
        }
    }

    /// A copy of `count` rows: row k of the copy is row `row(k)` of the original.
    func copy(_ count: Int, width: Int, row: (Int) -> Int) throws(InputError) -> DenseValues {
        switch self {
        case .bytes(let pages, let divisor): .bytes(try pages.copy(count, width: width, row: row), divisor: divisor)
        case .floats(let pages): .floats(try pages.copy(count, width: width, row: row))
        case .doubles(let pages): .doubles(try pages.copy(count, width: width, row: row))
        }
    }

    /// The same numbers in at most 32 bits, each rounded to the nearest.
    func narrowed() throws(InputError) -> DenseValues {
        guard case .doubles(let pages) = self else { return self }
        let narrow = try PageBuffer<Float>(count: count)
        let target = unsafe narrow.pointer
        Blocks.forEach(of: count) { block in
            for k in block { unsafe target[k] = Float(pages.buffer.pointer[k]) }
        }
        return .floats(ValuePages(narrow))
    }

    func release(_ range: Range<Int>) {
        switch self {
        case .bytes(let pages, _): pages.buffer.release(range)
        case .floats(let pages): pages.buffer.release(range)
        case .doubles(let pages): pages.buffer.release(range)
        }
    }

    /// Moves ranges of values to their NUMA nodes.
    func bind(_ ranges: NodeRanges) {
        switch self {
        case .bytes(let pages, _): pages.buffer.bind(ranges)
        case .floats(let pages): pages.buffer.bind(ranges)
        case .doubles(let pages): pages.buffer.bind(ranges)
        }
    }
}

/// The type of the numbers in a matrix.
@usableFromInline package protocol DenseElement: BitwiseCopyable, Comparable, CustomStringConvertible, Sendable {
    /// The least and the greatest number of the type.
    static var lowest: Self { get }
    static var highest: Self { get }
    /// The value; NaN if it is missing.
    var number: Double { get }
}

extension UInt8: DenseElement {
    @inlinable package static var lowest: UInt8 { 0 }
    @inlinable package static var highest: UInt8 { 255 }
    @inlinable @inline(__always) package var number: Double { Double(self) }
}

extension Float: DenseElement {
    @inlinable package static var lowest: Float { -.infinity }
    @inlinable package static var highest: Float { .infinity }
    @inlinable @inline(__always) package var number: Double { Double(self) }
}

extension Double: DenseElement {
    @inlinable package static var lowest: Double { -.infinity }
    @inlinable package static var highest: Double { .infinity }
    @inlinable @inline(__always) package var number: Double { self }
}

/// The pages of a matrix, which the views of a data set share.
@usableFromInline package final class ValuePages<Value: DenseElement>: Sendable {
    @usableFromInline package let buffer: PageBuffer<Value>

    package init(_ buffer: consuming PageBuffer<Value>) {
        self.buffer = buffer
    }

    fileprivate func copy(_ count: Int, width: Int, row: (Int) -> Int) throws(InputError) -> ValuePages {
        try MemoryEstimate.requireRoomForCopy(of: count * width, bytes: MemoryLayout<Value>.stride, at: "the data")
        let copied = try PageBuffer<Value>(count: count * width, hugePages: true)
        let source = unsafe buffer.pointer
        let target = unsafe copied.pointer
        Blocks.forEach(of: count, length: Blocks.length(forRowsOf: width)) { block in
            for k in block { unsafe (target + k * width).update(from: source + row(k) * width, count: width) }
        }
        return ValuePages(copied)
    }
}
