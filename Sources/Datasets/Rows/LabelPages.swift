// Stores the labels of a data set. The reading thread writes them; afterwards all threads read them.

internal import Platform

/// A label for each row: floats for hot loops, and the exact labels if floats do not hold them.
final class LabelPages: Sendable {
    let buffer: PageBuffer<Float>
    private let exact: ExactLabels?

    /// Creates labels that floats hold exactly.
    init(_ buffer: consuming PageBuffer<Float>) {
        self.buffer = buffer
        exact = nil
    }

    /// Creates the labels of a file. The exact ones are kept only if floats do not hold them all.
    convenience init(
        _ values: consuming PageBuffer<Double>, remainders: [LabelRemainder] = []
    ) throws(InputError) {
        let buffer = try PageBuffer<Float>(count: values.count)
        var isExact = remainders.isEmpty
        for row in 0..<values.count {
            let value = unsafe values.pointer[row]
            unsafe buffer.pointer[row] = Float(value)
            isExact = unsafe isExact && Double(buffer.pointer[row]) == value
        }
        if isExact {
            self.init(buffer)
            return
        }
        let rest = try PageBuffer<Int16>(count: remainders.isEmpty ? 0 : values.count)
        for remainder in remainders { unsafe rest.pointer[remainder.row] = remainder.remainder }
        self.init(buffer, ExactLabels(values: values, remainders: rest))
    }

    /// Creates labels from their Float values. `exact` is nil if Float represents all labels exactly.
    init(_ buffer: consuming PageBuffer<Float>, _ exact: ExactLabels?) {
        self.buffer = buffer
        self.exact = exact
    }

    var count: Int { buffer.count }

    subscript(row: Int) -> Label {
        guard let exact else { return unsafe Label(Double(buffer.pointer[row])) }
        let remainder = unsafe exact.remainders.count == 0 ? 0 : exact.remainders.pointer[row]
        return unsafe Label(exact.values.pointer[row], remainder: remainder)
    }

    /// The labels as Doubles; nil if floats hold them exactly.
    var doubles: UnsafePointer<Double>? { unsafe exact.map { unsafe UnsafePointer($0.values.pointer) } }

    /// The remainder of each label (`Label.remainder`); empty if all are 0.
    var remainders: UnsafeBufferPointer<Int16> {
        unsafe exact.map { unsafe UnsafeBufferPointer(start: $0.remainders.pointer, count: $0.remainders.count) }
            ?? UnsafeBufferPointer(start: nil, count: 0)
    }

    /// Bytes of memory.
    var byteCount: Int { 4 * count + (exact.map { 8 * count + 2 * $0.remainders.count } ?? 0) }

    /// A copy of `count` labels: label k of the copy is label `row(k)` of the original.
    func copy(_ count: Int, row: (Int) -> Int) throws(InputError) -> LabelPages {
        let copied = try PageBuffer<Float>(count: count)
        for k in 0..<count { unsafe copied.pointer[k] = buffer.pointer[row(k)] }
        return try reordered(copied, row: row)
    }

    /// Like `copy`, for a caller that has already copied the floats to `copied`.
    func reordered(_ copied: consuming PageBuffer<Float>, row: (Int) -> Int) throws(InputError) -> LabelPages {
        let count = copied.count
        guard let exact else { return LabelPages(copied) }
        let values = try PageBuffer<Double>(count: count)
        let remainders = try PageBuffer<Int16>(count: exact.remainders.count == 0 ? 0 : count)
        for k in 0..<count { unsafe values.pointer[k] = exact.values.pointer[row(k)] }
        for k in 0..<remainders.count { unsafe remainders.pointer[k] = exact.remainders.pointer[row(k)] }
        return LabelPages(copied, ExactLabels(values: values, remainders: remainders))
    }
}

/// Exact label values, for labels that Float cannot represent.
final class ExactLabels: Sendable {
    let values: PageBuffer<Double>
    /// One for each label, or none if all are 0.
    let remainders: PageBuffer<Int16>

    init(values: consuming PageBuffer<Double>, remainders: consuming PageBuffer<Int16>) {
        self.values = values
        self.remainders = remainders
    }
}

/// The remainder of a label that Double does not hold: an integer beyond 2^53.
struct LabelRemainder {
    var row: Int
    /// See `Label.remainder`.
    let remainder: Int16
}
