// Holds hogwild's layout `frequent` for a network on sparse rows. The coordinator lays it out, and each worker's thread
// uses its own sums.
//
// The network's first layer is a table with H weights for each feature. All other parameters are its dense part.
//
// Every update writes the dense part, so workers would queue for its cache lines. Here a worker still reads the shared
// model, but sums its changes of the dense part and of the frequent features for some rows, as in a minibatch. Linear
// models use private copies with damped merges instead, but those give a network a higher loss.
//
// Memory model: the model is relaxed atomics, so a step or a merge can overwrite another. Only its worker uses a sum.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// The sums of all workers.
@safe final class SummedChanges: ModelCopies, @unchecked Sendable {
    // Sendable: constants, and buffers that follow the memory model above.

    /// The limit on (unmerged rows of two workers) * (step size) * (initial curvature), for each loss. The curvature
    /// grows with the weights. On the newsgroups data, twice this limit raises the loss by half.
    private static let mostPendingSteps = (softmax: 0.6, squared: 0.25)

    private let problem: SparseNetworkProblem
    private let model: SharedParameters
    private let schedule: MergeSchedule.Shared
    /// The frequent features of the table, ascending.
    private let features: PageBuffer<UInt32>
    /// For each feature of the table, its position in `features` plus 1; 0 for the others.
    private let places: PageBuffer<UInt32>
    private let buffers: [Buffers]
    /// The limit on the sum of the step sizes of one worker's rows between two merges.
    private let mostStepSum: Double

    /// The memory of one worker's `ChangeSums`.
    fileprivate final class Buffers {
        let changes: PageBuffer<Float>
        let stepSums: PageBuffer<Float>
        let indices: PageBuffer<UInt32>
        let values: PageBuffer<Float>

        init(_ problem: SparseNetworkProblem, frequent: Int) throws(InputError) {
            changes = try PageBuffer(count: frequent * problem.network.width + problem.network.denseCount)
            stepSums = try PageBuffer(count: frequent)
            indices = try PageBuffer(count: 2 * (problem.train.longestRow + 1))
            values = try PageBuffer(count: indices.count)
        }
    }

    init(of problem: SparseNetworkProblem, _ setup: FrequentSetup) throws(InputError) {
        let frequent = setup.frequent.features.prefix { $0 < problem.network.features }
        self.problem = problem
        model = setup.model
        schedule = MergeSchedule.Shared(setup)
        features = try PageBuffer(count: frequent.count)
        // Only the entries of frequent features are written, and each touches at most one page of 1,024 entries.
        places = try PageBuffer(
            count: problem.network.features, touching: min(problem.network.features, 1_024 * frequent.count))
        buffers = try (0..<setup.workers).map { _ throws(InputError) in try Buffers(problem, frequent: frequent.count) }
        let isSoftmax = problem.network.perceptron.loss == .softmax
        let limit = isSoftmax ? Self.mostPendingSteps.softmax : Self.mostPendingSteps.squared
        // Two workers may merge at the same time. The merges of many are spread out, so they miss half as many rows.
        let pendingPeriods = Double(setup.workers) / 2 + 1
        mostStepSum = try limit / (pendingPeriods * (problem.largestCurvature() ?? 1))
        for (place, feature) in frequent.enumerated() {
            unsafe features.pointer[place] = feature
            unsafe places.pointer[Int(feature)] = UInt32(place + 1)
        }
    }

    /// A worker's thread is the first to write its sums, so they are on its memory node.
    func join(_ workers: [SharedWorker], team: WorkerTeam, usual: StepMaker) -> Double {
        for (worker, memory) in zip(workers, buffers) {
            let sums = unsafe ChangeSums(memory, places: places.pointer, width: problem.network.width)
            worker.copy = unsafe MergeSchedule(Merger(self, sums, worker), of: worker, schedule)
            var step = NetworkStep(problem, of: worker, on: model, spreadsPenalty: true)
            unsafe step.sums = sums
            worker.step = .network(step)
            if worker.batchSize > 1 { worker.batchStep = NetworkBatch(step, of: worker) }
        }
        return 0
    }

    /// Workers have merged all their changes when they end a segment.
    func settle(team: WorkerTeam) -> Double { 0 }

    /// Adds one worker's sums to the model. It holds raw pointers, so that workers share no reference count.
    @safe private final class Merger: PrivateChanges {
        private let sums: ChangeSums
        private let features: UnsafeBufferPointer<UInt32>
        private let table: ParameterPointer
        private let dense: ParameterPointer
        private let denseLayers: DenseLayers
        private let mostStepSum: Double
        /// For each feature, the factor on l2 in a row that has it (see `SparsePenalty`); nil without a penalty.
        private let penaltyWeights: UnsafeMutablePointer<Float>?
        private let l2: Float
        /// The step size of the dense part, divided by that of the table.
        private let denseShare: Double
        private unowned let worker: SharedWorker

        init(_ all: SummedChanges, _ sums: ChangeSums, _ worker: SharedWorker) {
            unsafe self.sums = sums
            unsafe features = UnsafeBufferPointer(start: all.features.pointer, count: all.features.count)
            unsafe table = all.model.pointer
            unsafe dense = all.model.pointer + all.problem.network.tableCount
            unsafe denseLayers = all.problem.network.densePart
            unsafe penaltyWeights = all.problem.penalty?.weights.pointer
            mostStepSum = all.mostStepSum
            l2 = Float(all.problem.l2)
            denseShare = Double(all.problem.denseShare)
            self.worker = worker
        }

        func begin() {}
        func finish(rows: Int, rowStep: Double) { if rows > 0 { merge(rows: rows, rowStep: rowStep) } }
        /// The limit of 1e9 keeps the conversion to `Int` from overflowing.
        func mostRows(atRowStep rowStep: Double) -> Int { Int(min(1e9, mostStepSum / rowStep)) }

        func merge(rows: Int, rowStep: Double) {
            let width = unsafe denseLayers.width
            for place in unsafe features.indices where unsafe sums.stepSums[place] > 0 {
                let feature = unsafe Int(features[place])
                unsafe moveChanges(sums.changes + place &* width, to: table + feature &* width, count: width)
                if let weights = unsafe penaltyWeights {
                    let decay = unsafe sums.stepSums[place] * l2 * weights[feature]
                    // The penalty's implicit step divides the weights by 1 + decay.
                    unsafe shrink(table + feature &* width, by: decay / (1 + decay), count: width)
                }
                unsafe sums.stepSums[place] = 0
            }
            unsafe moveChanges(sums.changes + features.count &* width, to: dense, count: denseLayers.parameterCount)
            guard let share = worker.dueShrinkage(adding: Double(rows) * rowStep * denseShare * Double(l2)) else {
                return
            }
            unsafe denseLayers.forEachWeightRange { unsafe shrink(dense + $0.lowerBound, by: share, count: $0.count) }
        }
    }
}

/// One worker's sums, as its step uses them.
@unsafe struct ChangeSums {
    /// H floats for each frequent feature, and then the dense part.
    fileprivate let changes: UnsafeMutablePointer<Float>
    /// For each frequent feature, the sum of the step sizes of the rows that had it.
    fileprivate let stepSums: UnsafeMutablePointer<Float>
    let ofDensePart: ParameterPointer
    private let places: UnsafePointer<UInt32>
    private let width: Int
    /// Room for the rare nonzeros of a row, and from `firstFrequent` on for the frequent ones.
    private let indices: UnsafeMutablePointer<UInt32>
    private let values: UnsafeMutablePointer<Float>
    private let firstFrequent: Int

    fileprivate init(_ buffers: SummedChanges.Buffers, places: UnsafePointer<UInt32>, width: Int) {
        unsafe changes = buffers.changes.pointer
        unsafe stepSums = buffers.stepSums.pointer
        unsafe ofDensePart = atomics(buffers.changes.pointer + buffers.stepSums.count * width)
        unsafe self.places = places
        unsafe self.width = width
        unsafe indices = buffers.indices.pointer
        unsafe values = buffers.values.pointer
        unsafe firstFrequent = buffers.indices.count / 2
    }

    /// Adds the step along a row's frequent features to the sums, and returns its other nonzeros.
    func addFrequent(of row: Nonzeros, _ derivatives: UnsafePointer<Float>, stepSize: Float) -> Nonzeros {
        var rare = 0
        var frequent = unsafe firstFrequent
        // Each nonzero is written to both lists, and only one of them grows. A branch would often be mispredicted.
        for i in unsafe 0..<row.count {
            let (feature, value) = unsafe (row.features[i], row.values[i])
            let place = unsafe places[Int(feature)]
            unsafe indices[rare] = feature
            unsafe values[rare] = value
            unsafe indices[frequent] = place &- 1
            unsafe values[frequent] = value
            let isFrequent = place == 0 ? 0 : 1
            frequent &+= isFrequent
            rare &+= 1 &- isFrequent
        }
        for i in unsafe firstFrequent..<frequent { unsafe stepSums[Int(indices[i])] += stepSize }
        unsafe addClassSteps(
            derivatives, scale: -stepSize, to: atomics(changes), isShared: false, indices + firstFrequent,
            values + firstFrequent,
            frequent &- firstFrequent, classes: width)
        // The last element names the features to prefetch, and does not affect any result.
        return unsafe (UnsafePointer(indices), UnsafePointer(values), rare, UnsafePointer(indices))
    }
}
