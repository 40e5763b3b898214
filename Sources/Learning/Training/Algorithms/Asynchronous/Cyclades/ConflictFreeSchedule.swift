// Assigns rows to workers so that no two workers change the same parameter at the same time. All workers create the
// schedule together before the first epoch. After that, they only read it.

internal import DataRows
internal import Platform

/// The rows of an epoch, cut into batches. Within a batch, rows that share a feature belong to the same worker.
///
/// Workers process their rows of a batch in order, and wait for each other at the end of each batch. Every update then
/// reads the same values as in a serial run.
@safe final class ConflictFreeSchedule: @unchecked Sendable {
    // Sendable: only `init` writes to it.

    /// A row, and its position in the serial order of the epoch.
    struct Visit {
        let row: UInt32
        let place: UInt32
    }

    /// The rows per batch if only one worker trains. That worker checks the clock after each batch.
    private static let rowsPerSerialBatch = 2_048

    /// The number of workers that are given rows: all of them, or 1 if several would not be faster.
    let workers: Int
    let length: BatchLength
    let batches: Int
    private let visits: PageBuffer<Visit>
    /// For each batch and worker, the index of the worker's first visit.
    private let starts: PageBuffer<Int>

    /// - `order`: all rows, in the serial order.
    /// - `haveAllInCommon`: whether every row uses the same parameter, such as an intercept.
    init(
        _ data: SparseDataset, in order: RowSchedule, haveAllInCommon: Bool, team: WorkerTeam
    ) throws(InputError) {
        let count = data.rowCount
        // `order` lists blocks of consecutive rows. Expand them to single rows.
        let serial = try PageBuffer<UInt32>(count: count)
        var next = 0
        for block in 0..<order.blockCount {
            let first = unsafe Int(order.starts[block])
            for row in first..<min(first + order.blockLength, count) {
                unsafe serial.pointer[next] = UInt32(row)
                next += 1
            }
        }
        length =
            haveAllInCommon
            ? .allInOne : try unsafe BatchLength(data, order: serial.pointer, count: count, workers: team.count)
        workers = length.speedup > 1 ? team.count : 1
        let workers = workers
        let rowsPerBatch = length.speedup > 1 ? length.rows : Self.rowsPerSerialBatch
        batches = (count + rowsPerBatch - 1) / rowsPerBatch
        visits = try PageBuffer(count: count)
        starts = try PageBuffer(count: batches * workers + 1)
        unsafe starts.pointer[batches * workers] = count
        if workers == 1 {
            for place in 0..<count {
                unsafe visits.pointer[place] = Visit(row: serial.pointer[place], place: UInt32(place))
            }
            for batch in 0..<batches { unsafe starts.pointer[batch] = batch * rowsPerBatch }
            return
        }
        let failure = Locked<InputError?>(nil)
        team.run { rank in
            do throws(InputError) {
                var graph = try ConflictGraph(features: data.featureCount)
                for batch in stride(from: rank, to: self.batches, by: workers) {
                    let places = batch * rowsPerBatch..<min(count, (batch + 1) * rowsPerBatch)
                    unsafe self.distribute(batch, places, order: serial.pointer, of: data.rows, &graph)
                }
            } catch {
                failure.withLock { $0 = error }
            }
        }
        if let error = failure.withLock({ $0 }) { throw error }
    }

    /// Distributes the rows of one batch among the workers. `places` are their positions in the serial order.
    private func distribute(
        _ batch: Int, _ places: Range<Int>, order: UnsafePointer<UInt32>, of rows: CSRRows, _ graph: inout ConflictGraph
    ) {
        graph.beginBatch()
        for place in places { unsafe graph.add(Int(order[place]), of: rows) }
        let owners = graph.owners(workers: workers)
        var counts = [Int](repeating: 0, count: workers)
        for owner in owners { counts[owner] += 1 }
        let ranges = consecutiveRanges(counts)
        var nextVisit = ranges.map { places.lowerBound + $0.lowerBound }
        for worker in 0..<workers { unsafe starts.pointer[batch * workers + worker] = nextVisit[worker] }
        for (place, owner) in zip(places, owners) {
            unsafe visits.pointer[nextVisit[owner]] = Visit(row: order[place], place: UInt32(place))
            nextVisit[owner] += 1
        }
    }

    /// The number of rows in all earlier batches.
    func rows(before batch: Int) -> Int { unsafe starts.pointer[batch * workers] }

    /// The visits of a worker in a batch, in order.
    @inline(__always) func visits(of worker: Int, in batch: Int) -> UnsafeBufferPointer<Visit> {
        let bounds = unsafe starts.pointer + (batch &* workers &+ worker)
        return unsafe UnsafeBufferPointer(start: visits.pointer + bounds[0], count: bounds[1] &- bounds[0])
    }
}

/// The number of rows per batch, and the expected speedup.
struct BatchLength {
    /// The cost of a barrier, as the number of nonzeros that a worker processes in the same time.
    private static let barrierWeight = 1_000
    /// Batch lengths are compared on the first `trialRows` rows of the order.
    private static let trialRows = 1 << 18
    private static let fewestRows = 64
    /// A smaller expected speedup counts as none.
    private static let leastSpeedup = 1.05

    let rows: Int
    /// The expected speedup over a single worker, estimated from counts of nonzeros; 1 if a single worker is as fast.
    let speedup: Double
    /// The share of a batch's work that is in its largest connected component: see `ConflictGraph`.
    let heaviestShare: Double

    /// The result if all rows are in one component.
    static let allInOne = BatchLength(rows: fewestRows, speedup: 1, heaviestShare: 1)

    private init(rows: Int, speedup: Double, heaviestShare: Double) {
        self.rows = rows
        self.speedup = speedup
        self.heaviestShare = heaviestShare
    }

    /// Chooses the fastest batch size among the powers of two. With larger batches, workers wait for each other less
    /// often, but components merge until one has nearly all rows.
    init(_ data: SparseDataset, order: UnsafePointer<UInt32>, count: Int, workers: Int) throws(InputError) {
        var graph = try ConflictGraph(features: data.featureCount)
        var best = Self.allInOne
        for place in 0..<min(count, Self.trialRows) {
            unsafe graph.add(Int(order[place]), of: data.rows)
            let rows = place + 1
            let isPowerOfTwo = rows & (rows - 1) == 0
            guard (rows >= Self.fewestRows && isPowerOfTwo) || rows == count else { continue }
            // A component cannot be split, so the slowest worker has at least the heaviest one.
            let evenLoad = (graph.total + workers - 1) / workers
            let parallelCost = max(graph.heaviest, evenLoad) + Self.barrierWeight
            let share = Double(graph.heaviest) / Double(graph.total)
            let speedup = Double(graph.total) / Double(parallelCost)
            if speedup > max(Self.leastSpeedup, best.speedup) {
                best = BatchLength(rows: rows, speedup: speedup, heaviestShare: share)
            } else if best.speedup == 1 {
                // No length has gained yet. Keep this share, which the record gives as the reason for one worker.
                best = BatchLength(rows: rows, speedup: 1, heaviestShare: share)
            }
            // Larger batches would only increase the share of the largest component.
            if share > 0.9 { break }
        }
        self = best
    }
}

/// The connected components of a graph on the rows of a batch. An edge joins two rows that share a feature.
///
/// An instance is reused for many batches without clearing `lastRow`.
@safe struct ConflictGraph: ~Copyable {
    /// For each feature, the last row that had it. Rows count from 1, over all batches.
    private let lastRow: PageBuffer<UInt32>
    /// A union-find forest: for each row of the batch, an earlier row of its component, or the row itself if it is the
    /// component's first, its root.
    private var parents: [Int32] = []
    /// For each root, its component's cost: its nonzeros, plus `rowWeight` for each row. 0 for other rows.
    private(set) var weights: [Int] = []
    /// The cost of the heaviest component.
    private(set) var heaviest = 0
    /// The cost of all rows.
    private(set) var total = 0
    /// Rows in earlier batches.
    private var rowsBefore: UInt32 = 0

    /// The fixed cost of a row, in units of the time per nonzero. It covers computing the loss, and reading the label
    /// and the offsets.
    static let rowWeight = 10

    init(features: Int) throws(InputError) { lastRow = try PageBuffer(count: features, hugePages: true) }

    /// Rows in the batch so far.
    var count: Int { parents.count }

    mutating func beginBatch() {
        rowsBefore += UInt32(parents.count)
        parents.removeAll(keepingCapacity: true)
        weights.removeAll(keepingCapacity: true)
        heaviest = 0
        total = 0
    }

    /// Adds the next row of the batch.
    mutating func add(_ row: Int, of rows: CSRRows) {
        let vertex = parents.count
        var root = vertex
        let range = unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1]
        var weight = range.count + Self.rowWeight
        total += weight
        parents.append(Int32(vertex))
        weights.append(0)
        let rowNumber = rowsBefore + UInt32(vertex) + 1
        for k in range {
            let entry = unsafe lastRow.pointer + Int(rows.indices[k])
            let previousNumber = unsafe entry.pointee
            unsafe entry.pointee = rowNumber
            let isInThisBatch = previousNumber > rowsBefore
            guard isInThisBatch else { continue }
            let otherRoot = first(Int(previousNumber - rowsBefore) - 1)
            if otherRoot == root { continue }
            // The earlier row remains the first of the merged component.
            let earlier = min(otherRoot, root)
            let later = max(otherRoot, root)
            parents[later] = Int32(earlier)
            weight += weights[otherRoot]
            weights[otherRoot] = 0
            root = earlier
        }
        weights[root] += weight
        heaviest = max(heaviest, weights[root])
    }

    /// The first row of the component that contains `row`. Shortens the path to it.
    mutating func first(_ row: Int) -> Int {
        var row = row
        while Int(parents[row]) != row {
            parents[row] = parents[Int(parents[row])]
            row = Int(parents[row])
        }
        return row
    }

    /// The worker for each row of the batch. Components are assigned from heaviest to lightest, each to the worker with
    /// the smallest load so far.
    mutating func owners(workers: Int) -> [Int] {
        let roots = weights.indices.filter { weights[$0] > 0 }
            .sorted { a, b in weights[a] == weights[b] ? a < b : weights[a] > weights[b] }
        var loads = [Int](repeating: 0, count: workers)
        var owners = [Int](repeating: 0, count: count)
        for root in roots {
            var leastLoaded = 0
            for worker in 1..<workers where loads[worker] < loads[leastLoaded] { leastLoaded = worker }
            owners[root] = leastLoaded
            loads[leastLoaded] += weights[root]
        }
        for row in owners.indices { owners[row] = owners[first(row)] }
        return owners
    }
}
