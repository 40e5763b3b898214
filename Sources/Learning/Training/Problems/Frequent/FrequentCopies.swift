// Holds the parameters of hogwild's layout `frequent`: each worker has a copy of the frequent features, and all share
// the rest.
//
// The copies are appended to the model as additional features, which gives the "wide model". Each worker's rows are
// renumbered to refer to its own copy. So the steps are the same as on a shared model, and need no test for whether a
// feature is frequent.
//
// Memory model: while workers train, the rare features and the common copy of the frequent ones are relaxed atomics, so
// a step or a merge can overwrite another. Only its worker uses a private copy. Between segments, each rank works on
// its own part of every vector.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform

/// The model extended by every worker's copy of the frequent features, and the common copy into which the workers
/// merge.
@safe final class FrequentCopies: ModelCopies, @unchecked Sendable {
    // Sendable: constants, and buffers that follow the memory model above.

    /// Copies have a multiple of this many features, so that two workers never share a pair of cache lines.
    private static let alignment = 2 * lineFloats
    /// Rows are prefetched this many blocks of the row order before their features are renumbered (`rename`).
    private static let lookAhead = 8

    /// One table of parameters: its position in the model, and the offset from there to its position in the wide model.
    private struct TablePosition {
        let start: Int
        let count: Int
        let shift: Int

        func part(of rank: Int, among ranks: Int) -> Range<Int> {
            let part = lines(of: rank, among: ranks, floats: count)
            return start + part.lowerBound..<start + part.upperBound
        }
    }

    let source: any CopiedFeatures
    let workers: Int
    private let schedule: MergeSchedule.Shared
    /// The tables of the wide model, and those of one copy.
    let wideTables: FeatureTables
    let copyTables: FeatureTables
    let wide: SharedParameters
    let common: SharedParameters
    /// The curvature along each parameter of a copy, in the format of `MergeShares`.
    let curvatures: PageBuffer<UInt16>
    /// The direction of the mean row. Each parameter of a copy has the entry that belongs to its feature.
    let direction: PageBuffer<Float>
    /// Scratch memory for `RacingMerge`, divided equally among the workers.
    let scratch: PageBuffer<Float>
    /// The memory of `MergeLocks`; empty if workers do not take turns to merge.
    let turns: PageBuffer<UInt32>
    /// For each worker, its copy after its last merge.
    let bases: PageBuffer<Float>
    /// For each worker, the damped changes that it had not merged when training paused at the end of a segment.
    let remainders: PageBuffer<Float>
    let frequent: FrequentFeatures
    private let model: SharedParameters
    private let tables: FeatureTables
    private let positions: [TablePosition]
    /// For each feature, its position among the frequent ones plus 1; 0 for a rare one.
    private let places: PageBuffer<UInt32>
    private let rows: any RenamedRows

    /// Lays out the copies, still empty: `join` fills them.
    init(of source: any CopiedFeatures, _ setup: FrequentSetup) throws(InputError) {
        self.source = source
        frequent = setup.frequent
        model = setup.model
        workers = setup.workers
        schedule = MergeSchedule.Shared(setup)
        tables = source.tables
        copyTables = FeatureTables(features: Self.aligned(frequent.features.count), widths: tables.widths)
        wideTables = FeatureTables(
            features: Self.aligned(tables.features) + workers * copyTables.features, widths: tables.widths)
        guard wideTables.features <= UInt32.max else {
            throw InputError(
                at: .algorithm, found: "layout=frequent with \(wideTables.features) features, all replicas included",
                expected: "fewer than 2^32, or layout=shared")
        }
        positions = tables.widths.indices.map { [tables, wideTables] table in
            let start = tables.start(of: 0, in: table)
            return TablePosition(
                start: start, count: tables.features * tables.widths[table],
                shift: wideTables.start(of: 0, in: table) - start)
        }
        let floats = copyTables.features * tables.width
        wide = try SharedParameters(count: wideTables.features * tables.width)
        common = try SharedParameters(count: floats)
        curvatures = try PageBuffer(count: floats)
        direction = try PageBuffer(count: floats)
        scratch = try PageBuffer(count: workers * Self.aligned(RacingMerge.scratchCount(width: tables.width)))
        turns = try PageBuffer(count: setup.takesTurns ? MergeLocks.wordCount(floats: floats) : 0)
        bases = try PageBuffer(count: workers * floats)
        remainders = try PageBuffer(count: workers * floats)
        // Only the entries of frequent features are written, and each touches at most one page of 1,024 entries.
        places = try PageBuffer(count: tables.features, touching: min(tables.features, 1_024 * copyTables.features))
        rows = try source.renamedRows(for: wideTables)
    }

    private static func aligned(_ features: Int) -> Int { (features + alignment - 1) / alignment * alignment }

    /// The feature of the wide model at which the copy of a worker begins.
    func firstFeature(of rank: Int) -> Int { Self.aligned(tables.features) + rank * copyTables.features }

    private func names(of rank: Int) -> FeatureNames {
        unsafe FeatureNames(frequent: frequent.features, places: places.pointer, first: UInt32(firstFeature(of: rank)))
    }

    var removesStaleness: Bool { true }

    /// Fills the wide model, gives each worker its step and its merges, and returns the seconds of the parallel work.
    /// The workers must have prepared an epoch that visits each of their own rows once.
    func join(_ sharedWorkers: [SharedWorker], team: WorkerTeam, usual: StepMaker) -> Double {
        bindMemory(to: team.placement)
        for (place, feature) in frequent.features.enumerated() {
            unsafe places.pointer[Int(feature)] = UInt32(place + 1)
        }
        let curvaturesByTable = tables.widths.indices.map { table in
            frequent.weights.map { source.curvature(in: table, weight: $0) }
        }
        forEachFrequentParameter { table, place, inCopy, inModel in
            common[inCopy] = model[inModel]
            unsafe direction.pointer[inCopy] = frequent.meanRow.direction[place]
            unsafe curvatures.pointer[inCopy] = MergeShares.stored(curvature: curvaturesByTable[table][place])
        }
        for worker in sharedWorkers {
            worker.copy = MergeSchedule(FrequentWorker(self, worker), of: worker, schedule)
            worker.step = unsafe rows.step(of: worker, on: wide, with: names(of: worker.rank))
        }
        return team.run { rank in
            for position in self.positions {
                self.wide.copy(position.part(of: rank, among: self.workers), from: self.model, shift: position.shift)
            }
            unsafe self.renameRows(of: sharedWorkers[rank].schedule, with: self.names(of: rank))
        }
    }

    private func renameRows(of schedule: RowSchedule, with names: FeatureNames) {
        if schedule.order == .shuffled {
            // Go through the rows as they are stored. In the order of their visits, each row would miss the cache.
            for chunk in schedule.partition.chunks { unsafe rows.rename(chunk, with: names) }
            return
        }
        func start(_ block: Int) -> Int { unsafe Int(schedule.starts[min(block, schedule.blockCount - 1)]) }
        for block in 0..<schedule.blockCount {
            rows.prefetch(start(block + Self.lookAhead), later: start(block + 2 * Self.lookAhead))
            let first = start(block)
            unsafe rows.rename(first..<min(first + schedule.blockLength, schedule.rowCount), with: names)
        }
    }

    /// Interleaves the shared features over the nodes, and puts what only one worker uses on that worker's node.
    private func bindMemory(to placement: Placement) {
        let nodes = placement.workers.prefix(workers).map(\.memoryNode)
        func onWorkerNodes(_ range: (_ rank: Int) -> Range<Int>) -> [(range: Range<Int>, node: Int)] {
            nodes.enumerated().compactMap { rank, node in node.map { (range(rank), $0) } }
        }
        wide.interleave(overNodes: placement.replicaNodes)
        for table in tables.widths.indices {
            func start(_ rank: Int) -> Int { wideTables.start(of: firstFeature(of: rank), in: table) }
            wide.place(NodeRanges(onWorkerNodes { start($0)..<start($0 + 1) }))
        }
        let ofCopies = NodeRanges(onWorkerNodes { $0 * common.count..<($0 + 1) * common.count })
        bases.bind(ofCopies)
        remainders.bind(ofCopies)
    }

    /// Adds the `remainders` to the common copy, and writes all parameters back to the model. Returns the seconds.
    func settle(team: WorkerTeam) -> Double {
        // Pass raw pointers to the ranks. With objects, all ranks would contend for the same reference counts.
        nonisolated(unsafe) let total = unsafe common.floats
        nonisolated(unsafe) let wide = unsafe wide.floats
        nonisolated(unsafe) let whole = unsafe model.floats
        nonisolated(unsafe) let remainders = unsafe remainders.pointer
        let workers = workers
        let count = common.count
        let seconds = unsafe positions.withUnsafeBufferPointer { positions in
            nonisolated(unsafe) let positions = unsafe positions
            return team.run { rank in
                let part = lines(of: rank, among: workers, floats: count)
                for first in stride(from: part.lowerBound, to: part.upperBound, by: lineFloats) {
                    unsafe Self.addLines(into: total + first, from: remainders + first, stride: count, count: workers)
                }
                for k in unsafe positions.indices {
                    let range = unsafe positions[k].part(of: rank, among: workers)
                    let shift = unsafe positions[k].shift
                    unsafe (whole + range.lowerBound).update(from: wide + range.lowerBound + shift, count: range.count)
                }
            }
        }
        let start = monotonicNanoseconds()
        forEachFrequentParameter { _, _, inCopy, inModel in model[inModel] = common[inCopy] }
        return seconds + Double(monotonicNanoseconds() - start) / 1e9
    }

    /// Sums `count` cache lines that are `stride` floats apart. Each line comes from another core, and the loop is
    /// short enough for these transfers to overlap.
    private static func addLines(
        into total: UnsafeMutablePointer<Float>, from first: UnsafePointer<Float>, stride: Int, count: Int
    ) {
        var sum = unsafe UnsafeRawPointer(total).loadUnaligned(as: SIMD16<Float>.self)
        for k in 0..<count { unsafe sum += UnsafeRawPointer(first + k &* stride).loadUnaligned(as: SIMD16<Float>.self) }
        unsafe UnsafeMutableRawPointer(total).storeBytes(of: sum, as: SIMD16<Float>.self)
    }

    /// Calls `body` with a table, the position of a frequent feature, and the index of each of its parameters in a copy
    /// and in the model.
    private func forEachFrequentParameter(_ body: (_ table: Int, _ place: Int, _ inCopy: Int, _ inModel: Int) -> Void) {
        for (table, width) in tables.widths.enumerated() {
            let inCopy = copyTables.start(of: 0, in: table)
            let inModel = tables.start(of: 0, in: table)
            for (place, feature) in frequent.features.enumerated() {
                for k in 0..<width {
                    body(table, place, inCopy + place * width + k, inModel + Int(feature) * width + k)
                }
            }
        }
    }
}
