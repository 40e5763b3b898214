// Holds hogwild's layout `frequent` for Adagrad. The coordinator lays it out, and each worker uses its own sums.
//
// A worker reads the shared model, but sums its gradients of the frequent features for some rows. It then takes one
// step with each sum. That needs no damping, because Adagrad moves a weight by at most the step size.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

/// The sums of all workers.
@safe final class SummedGradients: ModelCopies, @unchecked Sendable {
    // Sendable: constants, and buffers that only their worker uses.

    private let schedule: MergeSchedule.Shared
    /// The frequent features in ascending order, and then the intercept if there is one.
    private let coordinates: [UInt32]
    private let frequentCount: Int
    private let groups: PageBuffer<GradientSums.Group>
    private let buffers: [Buffers]

    /// The memory of one worker's `GradientSums`.
    fileprivate final class Buffers {
        let gradients: PageBuffer<Float>
        let indices: PageBuffer<UInt32>
        let values: PageBuffer<Float>

        init(frequent: Int, longestRow: Int) throws(InputError) {
            gradients = try PageBuffer(count: frequent + 1)
            indices = try PageBuffer(count: max(frequent, longestRow) + 1)
            values = try PageBuffer(count: indices.count)
        }
    }

    init(of problem: LinearProblem, _ setup: FrequentSetup) throws(InputError) {
        let features = problem.train.featureCount
        let frequent = Array(setup.frequent.features.prefix { $0 < features })
        schedule = MergeSchedule.Shared(setup)
        coordinates = frequent + (problem.objective.intercept ? [UInt32(features)] : [])
        frequentCount = frequent.count
        groups = try PageBuffer(count: features / 32 + 1)
        buffers = try (0..<setup.workers).map { _ throws(InputError) in
            try Buffers(frequent: frequent.count, longestRow: problem.train.longestRow)
        }
        // With ThreadSanitizer, Swift 6.3 crashes on a change through `groups.pointer` in an initialiser.
        let table = unsafe groups.pointer
        // Going backwards leaves each group's `firstPlace` at its lowest feature.
        for (place, feature) in frequent.enumerated().reversed() {
            unsafe table[Int(feature / 32)].members |= 1 << (feature % 32)
            unsafe table[Int(feature / 32)].firstPlace = UInt32(place)
        }
    }

    func join(_ workers: [SharedWorker], team: WorkerTeam, usual: StepMaker) -> Double {
        for (worker, memory) in zip(workers, buffers) {
            guard case .adagrad(var step) = worker.step! else { preconditionFailure("the optimizer is not Adagrad") }
            let sums = unsafe GradientSums(
                groups: groups.pointer, gradients: memory.gradients.pointer, interceptPlace: frequentCount,
                indices: memory.indices.pointer, values: memory.values.pointer)
            unsafe step.sums = sums
            worker.step = .adagrad(step)
            worker.copy = unsafe MergeSchedule(Merger(step, sums, coordinates), of: worker, schedule)
            worker.meter = nil
        }
        return 0
    }

    /// Workers have merged all their sums when they end a segment.
    func settle(team: WorkerTeam) -> Double { 0 }

    /// Takes the steps with one worker's sums.
    @safe private final class Merger: PrivateChanges {
        private let step: AdagradStep
        private let sums: GradientSums
        private let coordinates: [UInt32]

        init(_ step: AdagradStep, _ sums: GradientSums, _ coordinates: [UInt32]) {
            self.step = step
            unsafe self.sums = sums
            // A copy, so that workers share no reference count.
            self.coordinates = coordinates.map(\.self)
        }

        func begin() {}
        func finish(rows: Int, rowStep: Double) { merge(rows: rows, rowStep: rowStep) }

        /// With longer periods, the frequent features get too few steps.
        func mostRows(atRowStep rowStep: Double) -> Int { 256 }

        func merge(rows: Int, rowStep: Double) {
            unsafe step.descend(along: sums.takeNonzeros(of: coordinates), stepSize: Float(rowStep))
        }
    }
}

/// One worker's sums, as its step uses them.
@unsafe struct GradientSums {
    /// Says which of 32 adjacent features are frequent, and where their sums are. A table with an index for each
    /// feature would be as large as the model, and cost another cache miss.
    fileprivate struct Group: BitwiseCopyable {
        /// Bit k is set if the group's feature k is frequent.
        var members: UInt32
        /// The place of the first member in `gradients`.
        var firstPlace: UInt32
    }

    fileprivate let groups: UnsafePointer<Group>
    /// The sum for each frequent feature in ascending order, and then that of the intercept.
    fileprivate let gradients: UnsafeMutablePointer<Float>
    fileprivate let interceptPlace: Int
    /// Room for the nonzeros that the methods return.
    fileprivate let indices: UnsafeMutablePointer<UInt32>
    fileprivate let values: UnsafeMutablePointer<Float>

    @inline(__always) func prefetch(feature: UInt32) { unsafe prefetchForReading(groups + Int(feature / 32)) }

    /// Adds the gradient of the intercept and of a row's frequent features, and returns the row's other nonzeros.
    @inline(__always) func addFrequent(of row: SparseRow, derivative: Float, _ step: LinearStep) -> SparseRow {
        unsafe gradients[interceptPlace] += derivative
        var rare = 0
        for i in unsafe 0..<row.count {
            let feature = unsafe row.indices[i]
            let group = unsafe groups[Int(feature / 32)]
            // The masking shift takes the feature modulo 32.
            let bit = UInt32(1) &<< feature
            if group.members & bit == 0 {
                unsafe indices[rare] = feature
                unsafe values[rare] = row.values[i]
                rare &+= 1
                continue
            }
            var g = unsafe derivative * row.values[i]
            if let shares = unsafe step.penaltyWeights {
                // Add the row's share of the L2 penalty. The load is relaxed, like every access to the model.
                unsafe g.addProduct(step.l2 * shares[Int(feature)], step.model[Int(feature)].load(ordering: .relaxed))
            }
            let earlierMembers = (group.members & (bit &- 1)).nonzeroBitCount
            unsafe gradients[Int(group.firstPlace) &+ earlierMembers] += g
        }
        return unsafe SparseRow(indices: indices, values: values, count: rare)
    }

    /// Returns the sums that are not 0, and clears them.
    fileprivate func takeNonzeros(of coordinates: [UInt32]) -> SparseRow {
        var count = 0
        for place in coordinates.indices {
            let sum = unsafe gradients[place]
            unsafe gradients[place] = 0
            unsafe indices[count] = coordinates[place]
            unsafe values[count] = sum
            count &+= sum != 0 ? 1 : 0  // The next entry overwrites a sum of 0.
        }
        return unsafe SparseRow(indices: indices, values: values, count: count)
    }
}
