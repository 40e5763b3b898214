// Lends clients a copy of the server's sparse model, and keeps that copy up to date without passes over the model.

internal import Kernels
internal import Messaging
internal import Platform

/// The server's model, which is `scale` times x, and its last step. The server changes them only between two rounds.
final class PublishedModel {
    /// The server multiplies the scale into x before it falls below this. The clients then seldom have to.
    private static let leastScale = 0x1p-10

    /// Nil until the server's loop begins.
    private var x: Vector!
    private(set) var scale = 1.0
    /// The number of steps so far.
    private(set) var version = 0
    /// The server collects its next step here. Clients do not read it.
    private(set) var nextStep: SparseVector
    private var lastStep: SparseVector
    /// Whether the last step has multiplied the scale into x. No list can convey that, because all elements change.
    private var hasFolded = false

    init(width: Int) {
        nextStep = SparseVector(width: width)
        lastStep = SparseVector(width: width)
    }

    func begin(with x: Vector) { self.x = x }

    /// Makes the model `newScale` times x, plus `nextStep`. With `folding`, the scale is multiplied into x.
    func move(to newScale: Double, folding: Bool) {
        hasFolded = folding || abs(newScale) < Self.leastScale
        scale = hasFolded ? 1 : newScale
        if hasFolded { x.decay(by: Float(newScale)) }
        if scale != 1 { nextStep.scale(by: Float(1 / scale)) }
        unsafe nextStep.entries.add(to: x.floats.baseAddress!, scaledBy: 1)
        swap(&nextStep, &lastStep)
        nextStep.removeAll()
        version += 1
    }

    /// Gives `copy` the bits of x. `copyVersion` is the version that it has; nil if it has none.
    func update(_ copy: Vector, from copyVersion: Int?) {
        if copyVersion == version { return }
        guard copyVersion == version - 1, !hasFolded else { return copy.copy(from: x) }
        unsafe lastStep.entries.add(to: copy.floats.baseAddress!, scaledBy: 1)
    }
}

/// A copy of the server's x. Clients train in it one after the other, and each undoes its own steps.
final class ModelCopy {
    /// What a client's training has done. Its model is `scale` times (`foldedScale` times the server's x + `changes`).
    final class Result {
        /// One entry for each index.
        let changes: SparseVector
        fileprivate(set) var scale = 1.0
        fileprivate(set) var foldedScale = 1.0

        init(width: Int) { changes = SparseVector(width: width) }
    }

    /// Protects all other properties. A client waits for it only if there are more clients than cores.
    private let lock = FutexLock()
    private let y: Vector
    /// The version of the server's x that `y` equals; nil if there is none.
    private var version: Int?
    private let descent: SparseDescent
    private let journal: SparseVector
    private let sorter: SparseSorter

    init(_ rows: any ListsGradients, for run: RunPlan) throws(InputError) {
        y = try Vector(count: run.problem.parameterCount)
        descent = try SparseDescent(rows, for: run)
        journal = SparseVector(width: rows.listShape.width)
        descent.changes = journal
        sorter = SparseSorter(elements: y.count)
    }

    /// Lets `makeSteps` train from `model`, and returns what it returns.
    func train(from model: PublishedModel, into result: Result, _ makeSteps: (Vector, SparseDescent) -> Bool) -> Bool {
        lock.lock()
        defer { lock.unlock() }
        model.update(y, from: version)
        descent.begin(atScale: model.scale)
        let isFinite = makeSteps(y, descent)
        unsafe journal.undo(in: y.floats.baseAddress!)
        unsafe sorter.sort(journal.entries, into: result.changes)
        journal.removeAll()
        result.scale = descent.scale
        result.foldedScale = descent.foldedScale
        // The journal cannot undo that a scale was multiplied into all elements.
        version = descent.foldedScale == 1 ? model.version : nil
        return isFinite
    }
}
