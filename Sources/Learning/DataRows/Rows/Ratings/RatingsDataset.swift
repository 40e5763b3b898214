// Stores ratings in memory. All worker threads read them, and none writes to them after loading.

internal import Kernels
public import Platform
internal import Synchronization

/// One rating r_ui.
@usableFromInline @frozen package struct Rating: BitwiseCopyable, Sendable {
    /// The number of the user among those in the training data, or `unknown`.
    @usableFromInline package var user: UInt32
    /// The number of the item among those in the training data, or `unknown`.
    @usableFromInline package var item: UInt32
    /// The rating by the user; NaN in data without ratings.
    @usableFromInline package var value: Float

    /// Stands for all users and items that are not in the training data.
    @usableFromInline package static let unknown = UInt32.max

    @inlinable package init(user: UInt32, item: UInt32, value: Float) {
        self.user = user
        self.item = item
        self.value = value
    }

    /// The user and the item as one number; nil if one of them is unknown.
    @inlinable package var pair: UInt64? {
        user == Self.unknown || item == Self.unknown ? nil : UInt64(user) << 32 | UInt64(item)
    }
}

/// Ratings with the names of their users and items. Immutable; takes 12 bytes for each rating, and the names.
@usableFromInline package final class RatingsDataset: Sendable {
    /// The source of the ratings: a path or `standard input`.
    package let name: String
    /// The number of ratings, below 2^32.
    @usableFromInline package let rowCount: Int
    /// The names of the users and items in the training data, by number.
    package let users: NameTable
    package let items: NameTable
    /// The users and items that are not in the training data, if these are test data.
    package let unknown: Unknown

    /// Counts the distinct users and items that are not in the training data, and the ratings that involve them.
    package struct Unknown: Sendable, Codable, Equatable {
        package var users = 0
        package var items = 0
        package var ratings = 0

        package init() {}
    }

    /// The columns of the file with the user, the item and the rating, by name or by number; empty if there is no file.
    package let columnNames: [String]

    @usableFromInline let buffer: PageBuffer<Rating>
    /// The random order that the ratings were moved to; nil if they are in the order of the file.
    let permutation: RowPermutation?

    package init(
        name: String, users: NameTable, items: NameTable, unknown: Unknown, ratings: consuming PageBuffer<Rating>,
        columnNames: [String] = [], permutation: RowPermutation? = nil
    ) {
        self.columnNames = columnNames
        self.permutation = permutation
        self.name = name
        self.users = users
        self.items = items
        self.unknown = unknown
        rowCount = ratings.count
        buffer = ratings
    }

    /// Creates a data set from ratings in code.
    package convenience init(
        name: String = "memory", _ ratings: [(user: String, item: String, value: Float)]
    ) throws(InputError) {
        var users = NameTable()
        var items = NameTable()
        let buffer = try PageBuffer<Rating>(count: ratings.count)
        for (row, rating) in ratings.enumerated() {
            unsafe buffer.pointer[row] = Rating(
                user: UInt32(users.insert(rating.user)), item: UInt32(items.insert(rating.item)), value: rating.value)
        }
        self.init(name: name, users: users, items: items, unknown: Unknown(), ratings: buffer)
    }

    /// Creates a data set from ratings in code. The names of users and items are their numbers, which are below
    /// `userCount` and `itemCount`.
    package convenience init(
        name: String = "memory", userCount: Int, itemCount: Int, _ ratings: [Rating]
    ) throws(InputError) {
        let buffer = try PageBuffer<Rating>(count: ratings.count, hugePages: true)
        for (row, rating) in ratings.enumerated() {
            precondition(rating.user < userCount && rating.item < itemCount, "\(rating) of an unknown user or item")
            unsafe buffer.pointer[row] = rating
        }
        self.init(
            name: name, users: NameTable((0..<userCount).lazy.map(String.init)),
            items: NameTable((0..<itemCount).lazy.map(String.init)), unknown: Unknown(), ratings: buffer)
    }

    /// All ratings, for hot loops; keep the data set alive while they are in use (`withExtendedLifetime`).
    package var rows: UnsafePointer<Rating> { unsafe UnsafePointer(buffer.pointer) }

    /// One rating. For tests and reports; hot loops use `rows`.
    @inlinable package subscript(row: Int) -> Rating {
        precondition(row >= 0 && row < rowCount, "rating \(row) of \(rowCount)")
        return unsafe buffer.pointer[row]
    }

    /// Bytes of all ratings.
    package var byteCount: Int { rowCount * MemoryLayout<Rating>.stride }

    /// Whether the data have ratings, not only pairs of users and items.
    package var hasValues: Bool { rowCount > 0 && !self[0].value.isNaN }

    /// mu, the mean of the ratings.
    package var mean: Double {
        let sum = Blocks.sum(of: rowCount) { $0.reduce(0.0) { unsafe $0 + Double(buffer.pointer[$1].value) } }
        return sum / Double(max(1, rowCount))
    }

    /// The least and the greatest rating; nil if there are none.
    package var range: ClosedRange<Float>? {
        guard hasValues else { return nil }
        let ranges = Blocks.map(of: rowCount) { rows in
            var least = Float.infinity
            var greatest = -Float.infinity
            for row in rows {
                let value = unsafe buffer.pointer[row].value
                least = min(least, value)
                greatest = max(greatest, value)
            }
            return (least: least, greatest: greatest)
        }
        return ranges.map(\.least).min()!...ranges.map(\.greatest).max()!
    }

    /// The number of ratings by each user, and of each item.
    package var counts: (users: [Int], items: [Int]) { counts(users: users.count, items: items.count) }

    /// The number of ratings for each of the first `users` users and the first `items` items. A `RatingsSample` needs
    /// these limits, because it uses fewer users and items than its name tables list.
    package func counts(users: Int, items: Int) -> (users: [Int], items: [Int]) {
        (occurrences(below: users) { $0.user }, occurrences(below: items) { $0.item })
    }

    /// For each user or item number below `limit`, counts the ratings that have it.
    @inline(__always) private func occurrences(below limit: Int, of number: (Rating) -> UInt32) -> [Int] {
        var counts = Blocks.elements(of: limit) { _ in 0 }
        unsafe counts.withUnsafeMutableBufferPointer { counts in
            guard let totals = counts.baseAddress else { return }
            func flush(_ entry: (number: UInt32, count: Int)) {
                // This also skips the empty entries of the cache, whose number is `Rating.unknown`.
                if entry.number >= limit { return }
                // Relaxed ordering suffices: the end of the loop orders the additions.
                unsafe (totals + Int(entry.number)).atomic.pointee.add(entry.count, ordering: .relaxed)
            }
            Blocks.forEach(of: rowCount) { rows in
                // Each thread counts in a direct-mapped cache first, so that cores do not contend for the totals of
                // frequent users or items.
                let cacheSize = 1 << 12
                var cache = Array(repeating: (number: Rating.unknown, count: 0), count: cacheSize)
                for row in rows {
                    let key = unsafe number(buffer.pointer[row])
                    let place = Int(key) % cacheSize
                    if cache[place].number != key {
                        flush(cache[place])
                        cache[place] = (key, 0)
                    }
                    cache[place].count += 1
                }
                cache.forEach(flush)
            }
        }
        return counts
    }

    /// Moves ranges of ratings to the memory nodes of the workers that visit them.
    package func place(_ ranges: NodeRanges) { buffer.bind(ranges) }

    /// Frees the memory of some ratings, which must never be read again.
    package func release(rows: Range<Int>) { buffer.release(rows) }
}
