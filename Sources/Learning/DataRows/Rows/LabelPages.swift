// Stores the labels of a data set. The reading thread writes them; afterwards all threads read them.

public import Platform

/// A label for each row. They are stored as floats for hot loops, and also exactly if floats cannot represent them.
@usableFromInline package final class LabelPages: Sendable {
    package let buffer: PageBuffer<Float>
    private let exact: ExactLabels?
    private let cachedSummary = Locked<LabelSummary?>(nil)

    /// Creates labels that floats hold exactly.
    @usableFromInline package init(_ buffer: consuming PageBuffer<Float>) {
        self.buffer = buffer
        exact = nil
    }

    /// Stores the labels of a file. The exact values are kept only if floats cannot represent them all.
    package convenience init(
        _ values: consuming PageBuffer<Double>, remainders: [LabelRemainder] = []
    ) throws(InputError) {
        let buffer = try PageBuffer<Float>(count: values.count)
        let doubles = unsafe values.pointer
        let floats = unsafe buffer.pointer
        let inexactCount = Blocks.sum(of: values.count) { rows in
            var inexact = 0
            for row in rows {
                unsafe floats[row] = Float(doubles[row])
                unsafe inexact &+= Double(floats[row]) == doubles[row] ? 0 : 1
            }
            return inexact
        }
        if inexactCount == 0 && remainders.isEmpty {
            self.init(buffer)
            return
        }
        let remainderOfRow = try PageBuffer<Int16>(count: remainders.isEmpty ? 0 : values.count)
        for remainder in remainders { unsafe remainderOfRow.pointer[remainder.row] = remainder.remainder }
        self.init(buffer, ExactLabels(values: values, remainders: remainderOfRow))
    }

    /// Creates labels from their Float values. `exact` is nil if Float represents all labels exactly.
    package init(_ buffer: consuming PageBuffer<Float>, _ exact: ExactLabels?) {
        self.buffer = buffer
        self.exact = exact
    }

    @usableFromInline package var count: Int { buffer.count }

    package subscript(row: Int) -> Label { unsafe view[row] }

    /// Raw pointers, through which threads read the labels without reference counting. Valid while this object is
    /// alive.
    @usableFromInline var view: LabelView {
        unsafe LabelView(floats: buffer.pointer, doubles: doubles, remainders: remainders)
    }

    /// The distinct labels. They are counted once, since many decisions depend on them.
    package var summary: LabelSummary { cachedSummary.once { LabelSummary(of: self) } }

    /// Returns new labels, with `change` applied to each. `change` is called on several threads at once.
    @inlinable @inline(__always) package func mapped(_ change: (Label) -> Float) throws(InputError) -> LabelPages {
        let changed = try PageBuffer<Float>(count: count)
        let old = unsafe view
        let new = unsafe changed.pointer
        Blocks.forEach(of: count, length: Blocks.usualLength / 4) { rows in
            for row in rows { unsafe new[row] = change(old[row]) }
        }
        withExtendedLifetime(self) {}
        return LabelPages(changed)
    }

    /// The labels as Doubles; nil if floats hold them exactly.
    package var doubles: UnsafePointer<Double>? { unsafe exact.map { unsafe UnsafePointer($0.values.pointer) } }

    /// The remainder of each label (`Label.remainder`); empty if all are 0.
    package var remainders: UnsafeBufferPointer<Int16> {
        unsafe exact.map { unsafe UnsafeBufferPointer(start: $0.remainders.pointer, count: $0.remainders.count) }
            ?? UnsafeBufferPointer(start: nil, count: 0)
    }

    /// Bytes of memory: a Float for each label, and for exact labels also a Double and perhaps an Int16.
    var byteCount: Int { 4 * count + (exact.map { 8 * count + 2 * $0.remainders.count } ?? 0) }

    /// A copy of `count` labels: label k of the copy is label `row(k)` of the original. `row` is called on several
    /// threads at once.
    func copy(_ count: Int, row: (Int) -> Int) throws(InputError) -> LabelPages {
        let copied = try PageBuffer<Float>(count: count)
        unsafe Self.gather(copied.pointer, from: buffer.pointer, count: count, row)
        return try reordered(copied, row: row)
    }

    /// Like `copy`, for a caller that has already copied the floats to `copied`.
    func reordered(_ copied: consuming PageBuffer<Float>, row: (Int) -> Int) throws(InputError) -> LabelPages {
        let count = copied.count
        guard let exact else { return LabelPages(copied) }
        let values = try PageBuffer<Double>(count: count)
        let remainders = try PageBuffer<Int16>(count: exact.remainders.count == 0 ? 0 : count)
        unsafe Self.gather(values.pointer, from: exact.values.pointer, count: count, row)
        unsafe Self.gather(remainders.pointer, from: exact.remainders.pointer, count: remainders.count, row)
        return LabelPages(copied, ExactLabels(values: values, remainders: remainders))
    }

    private static func gather<Number>(
        _ target: UnsafeMutablePointer<Number>, from source: UnsafePointer<Number>, count: Int, _ row: (Int) -> Int
    ) {
        Blocks.forEach(of: count, length: Blocks.usualLength / 4) { block in
            for k in block { unsafe target[k] = source[row(k)] }
        }
    }
}

/// The arrays of `LabelPages`.
@usableFromInline @unsafe struct LabelView {
    @usableFromInline let floats: UnsafePointer<Float>
    @usableFromInline let doubles: UnsafePointer<Double>?
    @usableFromInline let remainders: UnsafeBufferPointer<Int16>

    @inlinable @inline(__always) subscript(row: Int) -> Label {
        guard let doubles = unsafe doubles else { return unsafe Label(Double(floats[row])) }
        return unsafe Label(doubles[row], remainder: remainders.isEmpty ? 0 : remainders[row])
    }
}

/// Exact label values, for labels that Float cannot represent.
package final class ExactLabels: Sendable {
    let values: PageBuffer<Double>
    /// The `Label.remainder` of each label; empty if all are 0.
    let remainders: PageBuffer<Int16>

    package init(values: consuming PageBuffer<Double>, remainders: consuming PageBuffer<Int16>) {
        self.values = values
        self.remainders = remainders
    }
}

/// The difference between an integer label beyond 2^53 and its nearest Double.
package struct LabelRemainder {
    package var row: Int
    /// See `Label.remainder`.
    let remainder: Int16

    package init(row: Int, remainder: Int16) {
        self.row = row
        self.remainder = remainder
    }
}
