// Assigns rows to workers whose data should differ. One thread does this before a run, and all workers read the result.

internal import Glibc
internal import Kernels
public import Platform

/// How to divide the rows among N workers, as given on the command line.
public enum Partitioning: Sendable, Equatable, CustomStringConvertible {
    /// Each worker has a random sample of all rows.
    case iid
    /// Each worker has 1/N of the rows, in the order of the data.
    case consecutive
    /// Each worker has 1/N of the rows, in the order of their labels.
    case sorted
    /// The rows of each class are divided into shares drawn from a symmetric Dirichlet distribution. With a small
    /// alpha, a worker has few classes.
    case dirichlet(alpha: Double)
    /// Like `sorted`, but in the order of the values in a column.
    case column(String)

    /// The forms that `init(parsing:)` accepts.
    public static let forms = "iid, consecutive, sorted, dirichlet:ALPHA or column:NAME"

    /// Throws if the text has none of the `forms`, or if alpha is not from 1e-6 to 1e6.
    public init(parsing text: String, at place: String = "\(Setting.partition)") throws(InputError) {
        try self.init(parsing: text, at: place, forms: Self.forms)
    }

    /// Parses `text`. An error lists `forms` as the accepted ones.
    init(parsing text: String, at place: String, forms: String) throws(InputError) {
        let words = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        switch (words[0], words.count) {
        case ("iid", 1): self = .iid
        case ("consecutive", 1): self = .consecutive
        case ("sorted", 1): self = .sorted
        case ("column", 2) where !words[1].isEmpty: self = .column(words[1])
        case ("dirichlet", 2):
            guard let alpha = Double(words[1]), (1e-6...1e6).contains(alpha) else {
                throw InputError(at: place, found: "alpha \"\(words[1])\"", expected: "a number from 1e-6 to 1e6")
            }
            self = .dirichlet(alpha: alpha)
        default:
            let nearest = ["iid", "consecutive", "sorted", "dirichlet", "column"].nearest(to: words[0])
            let hint = nearest.flatMap { $0 == words[0] ? nil : "; did you mean \($0)?" } ?? ""
            throw InputError(at: place, found: "\"\(text)\"", expected: forms + hint)
        }
    }

    /// Whether the partitions depend on labels or on a column.
    package var looksAtValues: Bool { self != .iid && self != .consecutive }

    public var description: String {
        switch self {
        case .iid: "iid"
        case .consecutive: "consecutive"
        case .sorted: "sorted"
        case .dirichlet(let alpha): "dirichlet:\(alpha)"
        case .column(let name): "column:\(name)"
        }
    }
}

/// The rows of each worker. They are disjoint and together contain all rows.
public final class RowPartitions: Sendable {
    /// A sort key in the upper 32 bits, and the index of a row in the lower 32.
    private typealias KeyedRow = UInt64

    /// Row indices, grouped by worker and ascending within each group.
    private let rows: [UInt32]
    /// Where the rows of each worker begin in `rows`, followed by the number of all rows.
    private let starts: [Int]
    /// Whether each worker is weighted by its number of rows. Otherwise each has the weight 1.
    private let weighsByRows: Bool
    /// With `by:COLUMN`: the value of each worker.
    package let values: [String?]?

    /// Divides `rowCount` rows among `workers`. `name` is the source of the rows, for errors.
    ///
    /// `values` has the label of each row, or its value in the chosen column. It is ignored unless
    /// `partitioning.looksAtValues`.
    ///
    /// The partitions normally differ in size by at most one row. However, rows with equal values stay together if that
    /// changes the size of a partition by less than half.
    ///
    /// Throws if a worker would have no rows. For `dirichlet`, it also throws if the labels are not classes.
    public convenience init(
        _ partitioning: Partitioning, rowCount: Int, values: [Float], workers: Int, seed: UInt64, name: String
    ) throws(InputError) {
        try self.init(
            PartitionRule(partitioning), rowCount: rowCount, values: values, workers: workers, seed: seed, name: name)
    }

    /// Gives each group its own worker.
    package init(_ groups: RowGroups, weighsByRows: Bool = true) {
        // A counting sort of the rows by their group.
        var counts = [Int](repeating: 0, count: groups.count)
        for group in groups.ofRow { counts[Int(group)] += 1 }
        starts = counts.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1) }
        var rows = [UInt32](repeating: 0, count: groups.ofRow.count)
        var next = starts
        for (row, group) in groups.ofRow.enumerated() {
            rows[next[Int(group)]] = UInt32(row)
            next[Int(group)] += 1
        }
        self.rows = rows
        self.weighsByRows = weighsByRows
        values = groups.values
    }

    /// Like the public initializer, but also supports `dirichlet` with unequal sizes.
    ///
    /// - Precondition: the rule is not `by:COLUMN`.
    package init(
        _ rule: PartitionRule, rowCount: Int, values: [Float], workers: Int, seed: UInt64, name: String,
        weighsByRows: Bool = true
    ) throws(InputError) {
        precondition(rule.groupColumn == nil, "\(rule) needs groups")
        self.weighsByRows = weighsByRows
        self.values = nil
        let partitioning = rule.base
        let looksAtValues = partitioning.looksAtValues
        precondition(!looksAtValues || values.count == rowCount, "\(values.count) values of \(rowCount) rows")
        guard workers <= rowCount else {
            throw InputError(
                at: name, found: "\(rowCount) rows for \(workers) workers", expected: "at least one row for each worker"
            )
        }
        var stream = RandomStream(seed: seed, for: .partition)
        var order: [KeyedRow] = (0..<rowCount).map { row in
            let key: UInt32 =
                if partitioning == .iid {
                    UInt32(stream.next() >> 32)
                } else if looksAtValues {
                    Self.sortable(values[row])
                } else {
                    0
                }
            return UInt64(key) << 32 | UInt64(row)
        }
        order.sort()
        let shares: [[KeyedRow]]
        switch partitioning {
        case .iid, .consecutive, .sorted, .column:
            let cuts = (0...workers).map {
                looksAtValues ? Self.cut($0, of: workers, in: order) : $0 * rowCount / workers
            }
            shares = (0..<workers).map { Array(order[cuts[$0]..<cuts[$0 + 1]]) }
        case .dirichlet(let alpha):
            if let target = values.first(where: { $0 != $0.rounded() }) {
                throw InputError(
                    at: .partition, found: "\(partitioning) of labels such as \(target)", expected: "class labels")
            }
            shares = Self.dirichletShares(order, among: workers, alpha: alpha, isEven: !rule.hasUnequalSizes, &stream)
        }
        rows = shares.flatMap { $0.map { UInt32(truncatingIfNeeded: $0) }.sorted() }
        starts = shares.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1.count) }
    }

    /// The rows of a worker, ascending. There is at least one.
    public func rows(of worker: Int) -> ArraySlice<UInt32> { rows[starts[worker]..<starts[worker + 1]] }

    /// The weight of a worker's mean gradient. With these weights, the mean over the workers is the mean over all rows.
    package func weight(of worker: Int) -> Double { weighsByRows ? relativeSize(of: worker) : 1 }

    /// The number of a worker's rows, divided by the mean over the workers.
    package func relativeSize(of worker: Int) -> Double {
        Double(rows(of: worker).count) * Double(starts.count - 1) / Double(rows.count)
    }

    /// The number of rows of each worker.
    package var counts: [Int] { zip(starts, starts.dropFirst()).map { $1 - $0 } }

    /// The approximate memory for creating the partitions, in bytes.
    public static func memoryBytes(rowCount: Int) -> Int { 28 * rowCount }

    /// An integer that sorts like the number.
    private static func sortable(_ value: Float) -> UInt32 {
        // Adding 0 makes -0 equal to 0.
        let bits = (value + 0).bitPattern
        // Flip all bits of a negative float, and only the sign bit of others.
        return bits >> 31 == 1 ? ~bits : bits | 1 << 31
    }

    /// The start of `worker`'s rows in `order`. This is the boundary of an even split, moved to the nearest change of
    /// value if that change is less than a quarter of a partition away.
    private static func cut(_ worker: Int, of workers: Int, in order: [KeyedRow]) -> Int {
        let even = worker * order.count / workers
        if even == 0 || even == order.count { return even }
        let key = order[even] >> 32
        let first = firstIndex(fromKey: key, in: order)
        let end = firstIndex(fromKey: key + 1, in: order)
        let nearest = even - first <= end - even ? first : end
        return 4 * abs(nearest - even) < order.count / workers ? nearest : even
    }

    /// The first index in the sorted array `order` whose key is at least `key`; `order.count` if there is none.
    private static func firstIndex(fromKey key: UInt64, in order: [KeyedRow]) -> Int {
        order.partitioningIndex { $0 >= key << 32 }
    }

    /// Divides each class among the workers in random shares. The keys of `order` are the classes. With `isEven`, no
    /// worker gets more than 1/N of all rows.
    private static func dirichletShares(
        _ order: [KeyedRow], among workers: Int, alpha: Double, isEven: Bool, _ stream: inout RandomStream
    ) -> [[KeyedRow]] {
        var shares = [[KeyedRow]](repeating: [], count: workers)
        // How many more rows each worker may take.
        var room = (0..<workers).map {
            isEven ? ($0 + 1) * order.count / workers - $0 * order.count / workers : order.count
        }
        var begin = 0
        while begin < order.count {
            // Shuffle the rows of the next class.
            let end = firstIndex(fromKey: (order[begin] >> 32) + 1, in: order)
            var rows = Array(order[begin..<end])
            for i in stride(from: rows.count - 1, to: 0, by: -1) {
                rows.swapAt(i, Int(stream.next(upperBound: UInt64(i + 1))))
            }
            // Independent Gamma(alpha) draws, divided by their sum, follow the Dirichlet distribution.
            let logWeights = room.map { _ in stream.nextLogGamma(shape: alpha) }
            for (worker, count) in apportion(rows.count, room, logWeights).enumerated() {
                shares[worker] += rows.suffix(count)
                rows.removeLast(count)
                room[worker] -= count
            }
            begin = end
        }
        fillEmpty(&shares, mean: order.count / workers, &stream)
        return shares
    }

    /// Gives one random row to each worker that has none. The rows are taken in turn from the workers with more than
    /// `mean` rows.
    private static func fillEmpty(_ shares: inout [[KeyedRow]], mean: Int, _ stream: inout RandomStream) {
        var donors: [Int] = []
        for worker in shares.indices where shares[worker].isEmpty {
            if donors.isEmpty { donors = shares.indices.filter { shares[$0].count > mean } }
            let donor = donors.removeLast()
            let count = shares[donor].count
            shares[donor].swapAt(Int(stream.next(upperBound: UInt64(count))), count - 1)
            shares[worker] = [shares[donor].removeLast()]
        }
    }

    /// Divides `count` rows among the workers in proportion to exp(`logWeights`). No worker gets more rows than its
    /// `room`; the excess goes to the other workers.
    private static func apportion(_ count: Int, _ room: [Int], _ logWeights: [Double]) -> [Int] {
        var counts = [Int](repeating: 0, count: room.count)
        var unassigned = count
        let heaviestFirst = room.indices.sorted { logWeights[$0] > logWeights[$1] }
        while unassigned > 0 {
            let withRoom = heaviestFirst.filter { counts[$0] < room[$0] }
            // Each worker in turn takes `unassigned` / divisor rows. Its divisor is (its weight + all smaller weights)
            // / its weight. Ratios are used because the smallest weights would underflow to 0.
            var divisors = [Double](repeating: 1, count: withRoom.count)
            for k in withRoom.indices.dropLast().reversed() {
                divisors[k] += divisors[k + 1] * exp(logWeights[withRoom[k + 1]] - logWeights[withRoom[k]])
            }
            for (k, worker) in withRoom.enumerated() {
                let fairShare = Int((Double(unassigned) / divisors[k]).rounded())
                let taken = min(room[worker] - counts[worker], fairShare)
                counts[worker] += taken
                unassigned -= taken
            }
        }
        return counts
    }
}
