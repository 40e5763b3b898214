// Takes the step of a minibatch on a private copy of its parameters. Each worker's thread has its own instance.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

/// A small model with the features of one minibatch, and that minibatch with its features renumbered.
@unsafe struct GatheredModel {
    let rows: CSRRows
    /// The number of features that `parameters` has room for. The dense parameters, which every row uses, follow.
    let features: Int
    let parameters: ParameterPointer
    /// The weights of `SparsePenalty`; nil if steps apply no penalty.
    let penaltyWeights: UnsafePointer<Float>?
}

/// The loops of a `RowStep` over the first rows of a gathered model. They are closures, because the compiler would not
/// specialise the methods of a generic class that is called through `BatchStep`.
struct MinibatchLoops {
    /// Computes the rows' derivatives. Returns false if one is not finite.
    let read: (_ rows: Int) -> Bool
    /// The part of the step that all rows take together.
    var applyTogether: (_ rows: Int, _ stepSize: Float) -> Void = { _, _ in }
    /// The part of the step that each row takes by itself.
    let apply: (_ rows: Range<Int>, _ stepSize: Float) -> Void
}

extension MinibatchLoops {
    @inline(__always) init(_ step: some RowStep, of worker: SharedWorker) {
        let derivatives = unsafe worker.batchDerivatives.pointer
        read = { rows in
            var areAllFinite = true
            for i in 0..<rows where unsafe !step.read(i, into: derivatives + i &* step.outputCount) {
                areAllFinite = false
            }
            return areAllFinite
        }
        apply = { rows, stepSize in
            for row in rows { unsafe step.apply(row, derivatives + row &* step.outputCount, stepSize: stepSize) }
        }
    }
}

/// Copies the parameters of a minibatch, takes the step on the copy, and adds the differences to the shared model. So a
/// parameter is read once and written once, however many rows use it.
@safe final class GatheredBatch: BatchStep {
    /// The minimum size of the hash table `cells` for a large model. With this size, few features share a cell.
    private static let fewestCells = 1 << 16
    /// The cells are cleared before a serial number can overflow its 32 bits.
    private static let mostSerials: UInt64 = 1 << 30

    private let data: CSRRows
    /// The shared model: a table with `width` parameters for each feature, and `denseCount` that every row uses.
    private let table, dense: ParameterPointer
    private let penaltyWeights: UnsafePointer<Float>?
    private let width, denseCount: Int
    private let writer: ChangeWriter

    /// The minibatch, as rows 0, 1, ... of the gathered model.
    private let offsets: PageBuffer<Int>
    private let indices: PageBuffer<UInt32>
    private let values, labels: PageBuffer<Float>
    /// For each feature of the gathered model, the feature of the shared model and its weight in the penalty.
    private let features: PageBuffer<UInt32>
    private let gatheredWeights: PageBuffer<Float>
    /// A hash table from a feature to its place in `features`. Its size is a power of two. A cell's high 32 bits are
    /// the last feature that fell into it. Its low 32 bits are that feature's serial number: `firstSerial` + its place.
    private let cells: PageBuffer<UInt64>
    /// Exceeds the serial numbers of all earlier minibatches, so a new minibatch need not clear `cells`.
    private var firstSerial: UInt64 = 1
    /// The gathered parameters as they were read, and those that the step moves. `compute` subtracts the former from
    /// the latter.
    private let atRead, changes: PageBuffer<Float>
    /// Where the dense parameters begin in these two.
    private let denseStart: Int
    private let loops: MinibatchLoops
    private var rowCount = 0
    private var featureCount = 0

    /// `makeLoops` makes the worker's step on the gathered model.
    init(_ shape: TableShape, _ setup: BatchSetup, makeLoops: (GatheredModel) -> MinibatchLoops) throws(InputError) {
        let rows = min(setup.worker.batchSize, shape.rows.rowCount)
        // The buffers have room for the worst case. Only the part that a usual minibatch needs is touched in advance.
        let nonzeros = rows.multiplied(by: shape.rows.longestRow)
        let usualNonzeros = min(nonzeros, 4 * rows * shape.nonzerosPerRow)
        // A nonzero gathers at most one feature. If the data has fewer features, each has its own cell, and so is
        // gathered at most once.
        let capacity = min(nonzeros, shape.rows.featureCount)
        let usualFeatures = min(capacity, usualNonzeros)
        let cellCount = min(shape.rows.featureCount, max(Self.fewestCells, nonzeros))

        unsafe data = shape.rows.rows
        unsafe table = setup.model.pointer
        unsafe dense = setup.model.pointer + shape.rows.featureCount * shape.width
        unsafe penaltyWeights = setup.spreadsPenalty ? UnsafePointer(shape.penalty?.weights.pointer) : nil
        width = shape.width
        denseCount = shape.denseCount
        denseStart = capacity * width
        writer = setup.writer

        offsets = try PageBuffer(count: rows + 1)
        labels = try PageBuffer(count: rows)
        indices = try PageBuffer(count: nonzeros, touching: usualNonzeros)
        values = try PageBuffer(count: nonzeros, touching: usualNonzeros)
        features = try PageBuffer(count: capacity + 1, touching: usualFeatures)
        gatheredWeights = try PageBuffer(count: capacity, touching: usualFeatures)
        let cellIndexBits = Int.bitWidth - max(1, cellCount - 1).leadingZeroBitCount
        cells = try PageBuffer(count: 1 << cellIndexBits)
        atRead = try PageBuffer(count: denseStart + denseCount, touching: usualFeatures * width + denseCount)
        changes = try PageBuffer(count: denseStart + denseCount, touching: usualFeatures * width + denseCount)

        let renumbered = unsafe CSRRows(
            rowOffsets: offsets.pointer, indices: indices.pointer, values: values.pointer, labels: labels.pointer,
            rowCount: rows)
        loops = unsafe makeLoops(
            GatheredModel(
                rows: renumbered, features: capacity, parameters: atomics(changes.pointer),
                penaltyWeights: penaltyWeights == nil ? nil : gatheredWeights.pointer))
    }

    func read(_ rows: UnsafeBufferPointer<Int>) {
        unsafe renumber(rows)
        let (atRead, changes) = unsafe (atRead.pointer, changes.pointer)
        unsafe forEachRange { shared, first, count in
            var j = 0
            while j &+ 8 <= count {
                let values = unsafe loadEight(shared: shared + j)
                unsafe storeEight(values, shared: atomics(atRead + (first &+ j)))
                unsafe storeEight(values, shared: atomics(changes + (first &+ j)))
                j &+= 8
            }
            while j < count {
                // Relaxed, like every access to the model.
                let value = unsafe shared[j].load(ordering: .relaxed)
                unsafe atRead[first &+ j] = value
                unsafe changes[first &+ j] = value
                j &+= 1
            }
        }
        if let weights = unsafe penaltyWeights {
            for k in 0..<featureCount { unsafe gatheredWeights.pointer[k] = weights[Int(features.pointer[k])] }
        }
    }

    /// Copies the rows, and numbers their features in the order of first occurrence.
    ///
    /// If two features displace each other from a cell, one is gathered twice. That is harmless, because both of its
    /// changes are added to the model.
    private func renumber(_ rows: UnsafeBufferPointer<Int>) {
        firstSerial &+= UInt64(featureCount)
        if firstSerial >= Self.mostSerials {
            unsafe cells.pointer.update(repeating: 0, count: cells.count)
            firstSerial = 1
        }
        // Local copies, which can stay in registers.
        let (cells, mask, firstSerial) = unsafe (cells.pointer, cells.count &- 1, firstSerial)
        let (features, indices, values) = unsafe (features.pointer, indices.pointer, values.pointer)
        let data = unsafe data
        var gathered: UInt64 = 0
        var end = 0
        for i in 0..<rows.count {
            let row = unsafe rows[i]
            for k in unsafe Range(uncheckedBounds: (data.rowOffsets[row], data.rowOffsets[row &+ 1])) {
                let feature = unsafe data.indices[k]
                let cell = unsafe cells + (Int(feature) & mask)
                let key = UInt64(feature) &<< 32 | firstSerial
                // If this minibatch has put the feature into the cell, the difference is its place. Otherwise it is
                // huge, and `min` picks the next free place. A branch on that would be unpredictable.
                let knownPlace = unsafe cell.pointee &- key
                let place = min(knownPlace, gathered)
                unsafe cell.pointee = key &+ place
                // This fills the next free place in any case. Only a new feature keeps it.
                unsafe features[Int(truncatingIfNeeded: gathered)] = feature
                unsafe indices[end] = UInt32(truncatingIfNeeded: place)
                unsafe values[end] = data.values[k]
                gathered &+= knownPlace < gathered ? 0 : 1
                end &+= 1
            }
            unsafe offsets.pointer[i &+ 1] = end
            unsafe labels.pointer[i] = data.labels[row]
        }
        // Even a short minibatch must show where the nonzeros end, which limits prefetching.
        unsafe offsets.pointer[offsets.count &- 1] = end
        rowCount = rows.count
        featureCount = Int(gathered)
    }

    func compute(rowStepSize: Float) -> Bool {
        let isFinite = loops.read(rowCount)
        applyRows(stepSize: rowStepSize)
        unsafe writer.makeChanges(changes.pointer, since: atRead.pointer, count: featureCount &* width)
        unsafe writer.makeChanges(changes.pointer + denseStart, since: atRead.pointer + denseStart, count: denseCount)
        return isFinite
    }

    /// Moves the gathered model row by row, and prefetches the cache lines that `write` changes.
    ///
    /// If a feature's parameters fill a cache line, each group of four rows prefetches a share of the lines. These then
    /// arrive from other cores during the arithmetic. If the prefetches came earlier, other workers would take them
    /// back. Narrower tables have too little arithmetic for this.
    private func applyRows(stepSize: Float) {
        loops.applyTogether(rowCount, stepSize)
        guard width >= lineFloats else {
            loops.apply(0..<rowCount, stepSize)
            return prefetchShared(features: 0..<featureCount, dense: 0..<denseCount)
        }
        let featuresPerRow = (featureCount &+ rowCount &- 1) / rowCount
        let densePerRow = (denseCount &+ rowCount &- 1) / rowCount
        for firstRow in stride(from: 0, to: rowCount, by: 4) {
            /// The part of `0..<total` that falls to these four rows.
            func part(of total: Int, perRow: Int) -> Range<Int> {
                min(total, firstRow &* perRow)..<min(total, (firstRow &+ 4) &* perRow)
            }
            prefetchShared(
                features: part(of: featureCount, perRow: featuresPerRow),
                dense: part(of: denseCount, perRow: densePerRow))
            loops.apply(part(of: rowCount, perRow: 1), stepSize)
        }
    }

    /// Prefetches some gathered features and dense parameters of the shared model, for writing.
    @inline(__always) private func prefetchShared(features places: Range<Int>, dense part: Range<Int>) {
        @inline(__always) func prefetch(_ parameters: ParameterPointer, count: Int) {
            var j = 0
            while j < count {
                unsafe prefetchForWriting(parameters + j)
                j &+= lineFloats
            }
        }
        let (features, table, width) = unsafe (features.pointer, table, width)
        unsafe prefetch(dense + part.lowerBound, count: part.count)
        for k in places { unsafe prefetch(table + Int(features[k]) &* width, count: width) }
    }

    func write() {
        let (changes, writer) = unsafe (changes.pointer, writer)
        unsafe forEachRange { shared, first, count in unsafe writer.add(changes + first, to: shared, count: count) }
    }

    /// Calls `body` for the dense parameters and for those of each feature. They are at `shared` in the shared model,
    /// and begin at `first` in the gathered one.
    @inline(__always)
    private func forEachRange(_ body: (_ shared: ParameterPointer, _ first: Int, _ count: Int) -> Void) {
        let (features, featureCount, table) = unsafe (features.pointer, featureCount, table)
        @inline(__always) func visit(width: Int) {
            for k in 0..<featureCount { unsafe body(table + Int(features[k]) &* width, k &* width, width) }
        }
        unsafe body(dense, denseStart, denseCount)
        // With a constant width, the compiler removes the loops in `body`.
        switch width {
        case 1: visit(width: 1)
        case 16: visit(width: 16)
        default: visit(width: width)
        }
    }
}
