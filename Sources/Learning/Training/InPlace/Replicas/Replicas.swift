// Holds the copies of the model in hogwild's layouts with replicas, and merges them. Workers merge their replicas while
// they train. Between segments, the team makes all copies equal.
//
// The copies form a tree (`ReplicaPlan`): copy 0 is the model, and the leaves are the replicas that workers update. A
// merge adds a share of a copy's changes to its parent, and gives the copy the result.
//
// Memory model, while workers train: a replica with one worker is accessed only by that worker. A replica with several
// workers is accessed with relaxed atomics, like a shared model. For everything else a thread must hold the lock of the
// chunk that it accesses: for the values at the last merge, for the copies that others are merged into, and for the
// counts. Locks are taken in the order of the tree, from a replica towards the model, so there is no deadlock.
//
// Between segments no locks are needed, because each rank has its own part of the vectors.

internal import Kernels
internal import Measurement
internal import Platform
internal import Synchronization

/// One copy of the model.
final class ReplicaCopy: @unchecked Sendable {
    // Sendable: `values`, `pending`, `mergers` and `stepSizeSum` are atomic.
    // While workers train, everything else is accessed only under the lock of a chunk, and the counts under the first
    // chunk's lock.

    /// The length of a chunk: the floats that share a lock.
    static let chunkFloats = 4_096
    /// Merges of longer vectors skip the cache lines that have not changed. Shorter vectors fit into the caches and are
    /// merged as a whole.
    static let longestWhole = 1 << 18

    let plan: ReplicaPlan.Copy
    let values: SharedParameters
    /// The values at the last merge.
    fileprivate let base: PageBuffer<Float>
    /// For each cache line, whether it has changed since the last merge. Empty if vectors are merged as a whole.
    fileprivate let marks: PageBuffer<UInt8>
    /// For each cache line, the version in which it last changed. Empty if vectors are merged as a whole, or if no
    /// other copy is merged into this one.
    fileprivate let stamps: PageBuffer<UInt32>
    /// For each chunk, its version, which grows with each merge that may change the chunk.
    fileprivate let versions: PageBuffer<UInt32>
    /// For each chunk, the parent's version after the last merge with it. Lines with a later stamp are new here.
    fileprivate let seen: PageBuffer<UInt32>
    /// For each rank, how many of its updates this copy contains.
    fileprivate let counts: PageBuffer<UInt64>
    fileprivate let locks: ChunkLocks
    /// One staleness recorder for each worker that updates this copy, in the order of `plan.members`.
    let staleness: [StalenessRecorder]
    /// Entry [i][r] counts the updates of rank r that were missed by the updates of this copy's i-th worker.
    fileprivate(set) var delayedBy: [[UInt64]]
    /// The number of workers that are merging into this copy.
    fileprivate let mergers = PaddedCounter()
    /// The merges into this copy since its own last merge. Relaxed: it only decides when to merge.
    fileprivate let pending = Atomic(0)
    private let stepSizeSum = Atomic<Float>(0)
    /// The sum of the step sizes of the rows whose changes this copy has not merged into its parent yet. Relaxed: it
    /// only weights a merge.
    ///
    /// For a replica, its first worker sets it at the end of a segment. For other copies, it changes under the first
    /// chunk's lock.
    var stepsUnmerged: Float {
        get { stepSizeSum.load(ordering: .relaxed) }
        set { stepSizeSum.store(newValue, ordering: .relaxed) }
    }
    /// The curvature measured on the unmerged rows at the end of a segment. Only the first worker of a replica sets it.
    var lastCurvature = MeasuredCurvature(ratio: 0)

    /// The lengths of a copy's buffers.
    private struct Shape {
        let chunks: Int
        let base: Int
        let marks: Int
        let stamps: Int

        init(_ plan: ReplicaPlan.Copy, isModel: Bool, _ parameters: Int) {
            chunks = (parameters + chunkFloats - 1) / chunkFloats
            let lines = parameters > longestWhole ? chunks * chunkFloats / lineFloats : 0
            base = isModel ? 0 : parameters
            marks = isModel ? 0 : lines
            stamps = plan.children > 0 ? lines : 0
        }
    }

    /// `model` is the run's model for the first copy, and nil for all others.
    init(_ plan: ReplicaPlan.Copy, model: SharedParameters?, parameters: Int, ranks: Int) throws(InputError) {
        let shape = Shape(plan, isModel: model != nil, parameters)
        self.plan = plan
        values = if let model { model } else { try SharedParameters(count: parameters) }
        base = try PageBuffer(count: shape.base, hugePages: true)
        marks = try PageBuffer(count: shape.marks)
        stamps = try PageBuffer(count: shape.stamps)
        versions = try PageBuffer(count: shape.chunks)
        seen = try PageBuffer(count: shape.chunks)
        counts = try PageBuffer(count: ranks)
        locks = ChunkLocks(shape.chunks)
        staleness = plan.members.map { _ in StalenessRecorder() }
        delayedBy = plan.members.map { _ in [UInt64](repeating: 0, count: ranks) }
    }

    /// The marks of changed lines; nil if vectors are merged as a whole.
    var lineMarks: LineMarks? {
        // Atomic<UInt8> has the layout of a byte.
        marks.count == 0
            ? nil : unsafe UnsafeMutableRawPointer(marks.pointer).assumingMemoryBound(to: Atomic<UInt8>.self)
    }
}

/// One lock per chunk, each on its own cache lines.
@safe private final class ChunkLocks: @unchecked Sendable {
    // Sendable: locks, which never move.

    private struct PaddedLock: ~Copyable {
        let lock = FutexLock()
        let padding = InlineArray<15, UInt64>(repeating: 0)
    }

    private let cells: UnsafeMutablePointer<PaddedLock>
    private let count: Int

    init(_ count: Int) {
        self.count = count
        unsafe cells = .allocate(capacity: count)
        for chunk in 0..<count { unsafe (cells + chunk).initialize(to: PaddedLock()) }
    }

    deinit {
        unsafe cells.deinitialize(count: count)
        unsafe cells.deallocate()
    }

    func lock(_ chunk: Int) { unsafe cells[chunk].lock.lock() }
    func unlock(_ chunk: Int) { unsafe cells[chunk].lock.unlock() }
}

/// All copies of a run's model.
@safe final class Replicas: ModelCopies {
    let plan: ReplicaPlan
    let period: MergePeriod
    let copies: [ReplicaCopy]
    /// The same copies as unmanaged references. Between segments all ranks visit each copy at once, and would contend
    /// for its reference count.
    private let unmanagedCopies: [Unmanaged<ReplicaCopy>]
    let chunks: Int
    /// The largest number of workers that may merge into one copy at a time. It is small compared to the number of
    /// chunks, so that workers rarely wait for a lock. It is `.max`, for no limit, if merges must not be postponed.
    let mostMergers: Int
    /// After this many rows without a merge, a worker merges even if it has to wait for the parent copy.
    let latestRows: Int
    /// The requested number of rows between two merges; nil if `period` decides.
    private let fixedRows: Int?
    private let recordsStaleness: Bool
    /// For each rank, how many updates it has published, and how many of them have been merged from its replica.
    private let publishedUpdates: WorkerCounters
    private let mergedUpdates: WorkerCounters

    /// Creates the copies of `model`, still empty: `join` fills them.
    init(
        _ plan: ReplicaPlan, of model: SharedParameters, period: MergePeriod, epochs: Int = 1, fixedRows: Int? = nil,
        recordsStaleness: Bool
    ) throws(InputError) {
        precondition(plan.replicas > 1, "a plan without replicas")
        precondition(period.curvatures.count == model.count, "\(period.curvatures.count) curvatures of \(model.count)")
        self.plan = plan
        self.period = period
        self.fixedRows = fixedRows
        latestRows = period.latestRows(epochs: epochs)
        self.recordsStaleness = recordsStaleness
        let ranks = plan.copyOfRank.count
        var copies: [ReplicaCopy] = []
        for (index, copy) in plan.copies.enumerated() {
            copies.append(
                try ReplicaCopy(copy, model: index == 0 ? model : nil, parameters: model.count, ranks: ranks))
        }
        self.copies = copies
        unsafe unmanagedCopies = copies.map { unsafe .passUnretained($0) }
        chunks = (model.count + ReplicaCopy.chunkFloats - 1) / ReplicaCopy.chunkFloats
        mostMergers = period.isStableAtAnyPeriod ? max(1, chunks / 8) : .max
        publishedUpdates = WorkerCounters(workers: ranks)
        mergedUpdates = WorkerCounters(workers: ranks)
    }

    /// The copy that a rank updates.
    func copy(of rank: Int) -> ReplicaCopy { copies[plan.copyOfRank[rank]] }

    /// Copies the model to the copies that `rank` owns. Must run on the rank's thread, which places them on its memory
    /// node, and while no worker trains.
    private func copyModel(rank: Int) {
        let model = unsafe copies[0].values.floats
        let count = copies[0].values.count
        for copy in copies.dropFirst() where copy.plan.owner == rank {
            let values = unsafe copy.values.floats
            let base = unsafe copy.base.pointer
            let marks = unsafe copy.marks.pointer
            unsafe values.update(from: model, count: count)
            unsafe base.update(from: model, count: count)
            unsafe marks.update(repeating: 0, count: copy.marks.count)
        }
    }

    /// Fills the copies from the model, and makes each worker step on its replica. Returns the seconds of copying.
    func join(_ workers: [SharedWorker], team: WorkerTeam, usual: StepMaker) -> Double {
        let seconds = team.run { rank in if rank < workers.count { self.copyModel(rank: rank) } }
        for worker in workers {
            worker.copy = ReplicaWorker(
                self, rank: worker.rank, rowsPerUpdate: worker.batchSize, rows: fixedRows, meter: worker.meter)
            worker.step = usual(worker, copy(of: worker.rank).values)
        }
        return seconds
    }

    /// How much of a copy's changes counts in a merge. `steps` is the sum of the step sizes of its rows since the last
    /// merge.
    private func shares(_ index: Int, steps: Float, _ measured: MeasuredCurvature) -> MergeShares {
        unsafe MergeShares(
            curvatures: period.curvatures.pointer, replicas: plan.copies[plan.copies[index].parent].children,
            steps: steps, measured: measured)
    }

    /// Merges the replica of `rank` into its parent, beginning with chunk `first`. Once a parent has received as many
    /// merges as it has children, it is merged into its own parent, and so on up the tree. If too many workers are
    /// merging into the parent, it returns false at once, unless the merge `isUrgent`.
    ///
    /// `updates` is the rank's total count, and `steps` is the sum of its rows' step sizes since the last merge. Must
    /// run on the rank's thread.
    func merge(rank: Int, updates: UInt64, from first: Int, steps: Float, measured: MeasuredCurvature, isUrgent: Bool)
        -> Bool
    {
        publishedUpdates.publish(updates, rank: rank)
        return merge(plan.copyOfRank[rank], from: first, steps: steps, measured, isUrgent: isUrgent)
    }

    private func merge(_ index: Int, from first: Int, steps: Float, _ measured: MeasuredCurvature, isUrgent: Bool)
        -> Bool
    {
        let copy = copies[index]
        let parentIndex = copies[index].plan.parent
        let parent = copies[parentIndex]
        guard isUrgent || enter(parent) else { return false }
        defer { if !isUrgent { leave(parent) } }
        let shares = shares(index, steps: steps, measured)
        for chunk in (first..<first + chunks).lazy.map({ [chunks] in $0 % chunks }) {
            copy.locks.lock(chunk)
            parent.locks.lock(chunk)
            mergePart(index, chunk, 0..<ReplicaCopy.chunkFloats, shares)
            if chunk == 0 {
                copy.stepsUnmerged = 0
                parent.stepsUnmerged += steps
            }
            parent.locks.unlock(chunk)
            copy.locks.unlock(chunk)
        }
        if parentIndex == 0 { return true }
        let mergesReceived = parent.pending.add(1, ordering: .relaxed).newValue
        guard mergesReceived >= parent.plan.children else { return true }
        // Merge the parent upwards. If its own parent is busy, restore the count, so that the next worker tries again.
        // The count is checked again, because another worker may have taken it meanwhile.
        let pending = parent.pending.exchange(0, ordering: .relaxed)
        if pending >= parent.plan.children,
            merge(parentIndex, from: first, steps: parent.stepsUnmerged, measured, isUrgent: isUrgent)
        {
            return true
        }
        parent.pending.add(pending, ordering: .relaxed)
        return true
    }

    /// Registers the calling worker as merging into `copy`. Returns false if too many already do. Relaxed: the locks
    /// protect the data.
    private func enter(_ copy: ReplicaCopy) -> Bool {
        if mostMergers == .max { return true }
        if copy.mergers.value.load(ordering: .relaxed) >= mostMergers { return false }
        if copy.mergers.value.add(1, ordering: .relaxed).newValue <= mostMergers { return true }
        leave(copy)
        return false
    }

    private func leave(_ copy: ReplicaCopy) {
        if mostMergers != .max { copy.mergers.value.subtract(1, ordering: .relaxed) }
    }

    /// Merges some coordinates of the replica of `rank`, chunk by chunk, all the way up to the model. Must run on the
    /// rank's thread.
    func merge(rank: Int, coordinates: [(chunk: Int, places: [Int])], steps: Float, measured: MeasuredCurvature) {
        var index = plan.copyOfRank[rank]
        var steps = steps
        while index != 0 {
            let copy = copies[index]
            // A copy with children passes on the steps of all of them.
            steps *= Float(max(1, copy.plan.children))
            let shares = shares(index, steps: steps, measured)
            let parent = copies[copy.plan.parent]
            for (chunk, places) in coordinates {
                copy.locks.lock(chunk)
                parent.locks.lock(chunk)
                let base = unsafe copy.base.pointer
                for j in places {
                    unsafe mergeSharedChanges(
                        into: parent.values.floats + j, from: copy.values.pointer + j, since: base + j, count: 1,
                        shares: shares.from(j))
                }
                if copy.marks.count > 0 { noteChanged(places, of: parent, chunk) }
                if copy.stamps.count > 0 { noteChanged(places, of: copy, chunk) }
                parent.locks.unlock(chunk)
                copy.locks.unlock(chunk)
            }
            index = copy.plan.parent
        }
    }

    /// Marks the cache lines of these coordinates as changed in `copy`, so that both its children and its parent get
    /// them in their next merge.
    private func noteChanged(_ places: [Int], of copy: ReplicaCopy, _ chunk: Int) {
        let version = unsafe copy.versions.pointer + chunk
        let stamps = unsafe copy.stamps.pointer
        unsafe version.pointee += 1
        for j in places { unsafe stamps[j / lineFloats] = version.pointee }
        if let marks = unsafe copy.lineMarks {
            for j in places { unsafe marks[j / lineFloats].store(1, ordering: .relaxed) }
        }
    }

    /// Publishes how many updates a rank has made.
    func publish(_ updates: UInt64, rank: Int) { publishedUpdates.publish(updates, rank: rank) }

    /// Makes all copies equal while no worker trains. Returns the seconds that this took.
    func settle(team: WorkerTeam) -> Double {
        // A parent also passes on the changes that its children had not merged yet, so it gets their step sizes.
        var steps = copies.map(\.stepsUnmerged)
        for index in plan.upwards.reversed() { steps[copies[index].plan.parent] += steps[index] }
        // Likewise, a parent gets the largest curvature of its children.
        var measured = copies.map(\.lastCurvature)
        for index in plan.upwards.reversed() where measured[index].ratio >= measured[copies[index].plan.parent].ratio {
            measured[copies[index].plan.parent] = measured[index]
        }
        let seconds = team.run { [steps, measured] rank in
            self.settle(rank: rank, of: team.count, steps: steps, measured)
        }
        for copy in copies {
            copy.stepsUnmerged = 0
            copy.pending.store(0, ordering: .relaxed)
        }
        return seconds
    }

    /// Makes all copies equal in the part of the vector that belongs to rank `rank` of `ranks`.
    private func settle(rank: Int, of ranks: Int, steps: [Float], _ measured: [MeasuredCurvature]) {
        let count = copies[0].values.count
        // Long vectors are merged by whole chunks. Short ones are divided more finely, so that all ranks have a part.
        let unitFloats = count > ReplicaCopy.longestWhole ? ReplicaCopy.chunkFloats : 4 * lineFloats
        let units = (count + unitFloats - 1) / unitFloats
        var next = units * rank / ranks * unitFloats
        let end = units * (rank + 1) / ranks * unitFloats
        while next < end {
            let (chunk, offset) = next.quotientAndRemainder(dividingBy: ReplicaCopy.chunkFloats)
            let floats = offset..<min(ReplicaCopy.chunkFloats, offset + end - next)
            next += floats.count
            // Merges towards the model first, so that the model gets all changes, and then back to the replicas.
            for index in plan.upwards.reversed() {
                mergePart(index, chunk, floats, shares(index, steps: steps[index], measured[index]))
            }
            for index in plan.upwards {
                mergePart(index, chunk, floats, shares(index, steps: steps[index], measured[index]))
            }
            if copies[0].stamps.count > 0 { forgetVersions(of: chunk) }
        }
    }

    /// Resets the version numbers of a chunk to 0 once all copies are equal. They cannot overflow between two resets.
    private func forgetVersions(of chunk: Int) {
        let perChunk = ReplicaCopy.chunkFloats / lineFloats
        for copy in copies {
            let versions = unsafe copy.versions.pointer
            let seen = unsafe copy.seen.pointer
            let stamps = unsafe copy.stamps.pointer
            unsafe versions[chunk] = 0
            unsafe seen[chunk] = 0
            if copy.stamps.count > 0 { unsafe (stamps + chunk * perChunk).update(repeating: 0, count: perChunk) }
        }
    }

    /// Merges `floats` of a chunk, or the whole chunk if vectors are merged by lines. No other thread may merge this
    /// part at the same time.
    private func mergePart(_ index: Int, _ chunk: Int, _ floats: Range<Int>, _ shares: MergeShares) {
        unsafe unmanagedCopies[index]._withUnsafeGuaranteedRef { copy in
            unsafe unmanagedCopies[copy.plan.parent]._withUnsafeGuaranteedRef {
                mergePart(copy, $0, chunk, floats, shares)
            }
        }
    }

    private func mergePart(
        _ copy: ReplicaCopy, _ parent: ReplicaCopy, _ chunk: Int, _ floats: Range<Int>, _ shares: MergeShares
    ) {
        let isShared = copy.plan.members.count > 1
        if let marks = unsafe copy.lineMarks {
            unsafe mergeLines(copy, parent, chunk, marks, isShared, shares)
        } else {
            let first = chunk * ReplicaCopy.chunkFloats + floats.lowerBound
            let count = max(0, min(floats.count, copy.values.count - first))
            if isShared {
                unsafe mergeSharedChanges(
                    into: parent.values.floats + first, from: copy.values.pointer + first,
                    since: copy.base.pointer + first, count: count, shares: shares.from(first))
            } else {
                unsafe mergeChanges(
                    into: parent.values.floats + first, from: copy.values.floats + first,
                    since: copy.base.pointer + first, count: count, shares: shares.from(first))
            }
        }
        if chunk == 0 && floats.lowerBound == 0 { mergeCounts(copy, into: parent) }
    }

    /// Merges only those cache lines of a chunk that have changed in the copy or in its parent.
    private func mergeLines(
        _ copy: ReplicaCopy, _ parent: ReplicaCopy, _ chunk: Int, _ marks: LineMarks, _ isShared: Bool,
        _ shares: MergeShares
    ) {
        let perChunk = ReplicaCopy.chunkFloats / lineFloats
        let lines = chunk * perChunk..<(chunk + 1) * perChunk
        let parentVersion = unsafe parent.versions.pointer + chunk
        let parentStamps = unsafe parent.stamps.pointer
        let newVersion = unsafe parentVersion.pointee + 1
        let seen = unsafe copy.seen.pointer + chunk
        if copy.plan.children > 0 {
            // Cache lines that this copy has just received from its parent must also reach its own children.
            let ownVersion = unsafe copy.versions.pointer + chunk
            let ownStamps = unsafe copy.stamps.pointer
            unsafe ownVersion.pointee += 1
            for line in lines where unsafe parentStamps[line] > seen.pointee {
                unsafe ownStamps[line] = ownVersion.pointee
            }
        }
        let merge = unsafe LineMerge(
            into: parent.values.floats, from: copy.values.pointer, since: copy.base.pointer, marks: marks,
            stamps: parentStamps, isShared: isShared, shares: shares)
        _ = unsafe merge.merge(lines, seen: seen.pointee, version: newVersion)
        if let parentMarks = unsafe parent.lineMarks {
            // Cache lines that an intermediate copy has just received from a child must also reach its own parent.
            for line in lines where unsafe parentStamps[line] == newVersion {
                unsafe parentMarks[line].store(1, ordering: .relaxed)
            }
        }
        unsafe parentVersion.pointee = newVersion
        unsafe seen.pointee = newVersion
    }

    /// Updates how many of each rank's updates the two copies contain. Called when their first chunk is merged.
    ///
    /// It also records the merge delay: the number of other replicas' updates that a worker's updates had missed when
    /// they were merged.
    private func mergeCounts(_ copy: ReplicaCopy, into parent: ReplicaCopy) {
        let ranks = plan.copyOfRank.count
        let copyCounts = unsafe copy.counts.pointer
        let parentCounts = unsafe parent.counts.pointer
        for (memberIndex, member) in copy.plan.members.enumerated() {
            let updates = publishedUpdates[member]
            let newUpdates = unsafe updates &- copyCounts[member]
            if recordsStaleness && newUpdates > 0 {
                var unseen: UInt64 = 0
                for rank in 0..<ranks where plan.copyOfRank[rank] != plan.copyOfRank[member] {
                    let missed = unsafe mergedUpdates[rank] &- copyCounts[rank]
                    unseen &+= missed
                    copy.delayedBy[memberIndex][rank] &+= missed &* newUpdates
                }
                copy.staleness[memberIndex].record(unseen, count: newUpdates)
            }
            unsafe copyCounts[member] = updates
        }
        for member in copy.plan.members { mergedUpdates.publish(unsafe copyCounts[member], rank: member) }
        for rank in 0..<ranks {
            let newest = unsafe max(copyCounts[rank], parentCounts[rank])
            unsafe copyCounts[rank] = newest
            unsafe parentCounts[rank] = newest
        }
    }
}
