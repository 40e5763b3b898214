// Stores ratings in memory. All worker threads read them, and none writes to them after loading.

internal import Kernels
public import Platform

/// One rating r_ui.
@_documentation(visibility: internal)
@frozen public struct Rating: BitwiseCopyable, Sendable {
    /// The number of the user among those in the training data, or `unknown`.
    public var user: UInt32
    /// The number of the item among those in the training data, or `unknown`.
    public var item: UInt32
    /// The rating by the user; NaN in data without ratings.
    public var value: Float

    /// Stands for all users and items that are not in the training data.
    public static let unknown = UInt32.max

    public init(user: UInt32, item: UInt32, value: Float) {
        self.user = user
        self.item = item
        self.value = value
    }
}

/// Ratings with the names of their users and items. Immutable; takes 12 bytes for each rating, and the names.
@_documentation(visibility: internal)
public final class RatingsDataset: Sendable {
    /// The source of the ratings: a path or `standard input`.
    public let name: String
    /// The number of ratings, below 2^32.
    public let rowCount: Int
    /// The names of the users and items in the training data, by number.
    public let users: NameTable
    public let items: NameTable
    /// The users and items that are not in the training data, if these are test data.
    public let unknown: Unknown

    /// Counts the distinct users and items that are not in the training data, and the ratings that involve them.
    public struct Unknown: Sendable, Codable, Equatable {
        public var users = 0
        public var items = 0
        public var ratings = 0

        public init() {}
    }

    /// The columns of the file with the user, the item and the rating, by name or by number; empty if there is no file.
    public let columnNames: [String]

    private let buffer: PageBuffer<Rating>
    /// The random order that the ratings were moved to; nil if they are in the order of the file.
    let permutation: RowPermutation?

    init(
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
    public convenience init(
        name: String = "memory", _ ratings: [(user: String, item: String, value: Float)]
    ) throws(InputError) {
        var (users, items) = (NameTable(), NameTable())
        let buffer = try PageBuffer<Rating>(count: ratings.count)
        for (row, rating) in ratings.enumerated() {
            unsafe buffer.pointer[row] = Rating(
                user: UInt32(users.insert(rating.user)), item: UInt32(items.insert(rating.item)), value: rating.value)
        }
        self.init(name: name, users: users, items: items, unknown: Unknown(), ratings: buffer)
    }

    /// Creates a data set from ratings in code. The names of users and items are their numbers, which are below `userCount` and `itemCount`.
    public convenience init(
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
    public var rows: UnsafePointer<Rating> { unsafe UnsafePointer(buffer.pointer) }

    /// One rating. For tests and reports; hot loops use `rows`.
    public subscript(row: Int) -> Rating {
        precondition(row >= 0 && row < rowCount, "rating \(row) of \(rowCount)")
        return unsafe buffer.pointer[row]
    }

    /// Bytes of all ratings.
    public var byteCount: Int { rowCount * MemoryLayout<Rating>.stride }

    /// Whether the data have ratings, not only pairs of users and items.
    public var hasValues: Bool { rowCount > 0 && !self[0].value.isNaN }

    /// mu, the mean of the ratings.
    public var mean: Double {
        var sum = 0.0
        for row in 0..<rowCount { unsafe sum += Double(buffer.pointer[row].value) }
        return sum / Double(max(1, rowCount))
    }

    /// The least and the greatest rating; nil if there are none.
    public var range: ClosedRange<Float>? {
        guard hasValues else { return nil }
        var (least, greatest) = (Float.infinity, -Float.infinity)
        for row in 0..<rowCount {
            let value = unsafe buffer.pointer[row].value
            least = min(least, value)
            greatest = max(greatest, value)
        }
        return least...greatest
    }

    /// The number of ratings by each user, and of each item.
    public var counts: (users: [Int], items: [Int]) {
        var found = (users: [Int](repeating: 0, count: users.count), items: [Int](repeating: 0, count: items.count))
        for row in 0..<rowCount {
            let rating = unsafe buffer.pointer[row]
            if rating.user != Rating.unknown { found.users[Int(rating.user)] += 1 }
            if rating.item != Rating.unknown { found.items[Int(rating.item)] += 1 }
        }
        return found
    }

    /// Moves ranges of ratings to the memory nodes of the workers that visit them.
    public func place(_ ranges: NodeRanges) { buffer.bind(ranges) }

    /// Frees the memory of some ratings, which must never be read again.
    package func release(rows: Range<Int>) { buffer.release(rows) }

    /// Holds out every `k`th rating. Users and items without other ratings are unknown in the held-out data.
    ///
    /// Throws if the remaining or the held-out data would be empty.
    public func split(holdingOutEvery k: Int) throws(InputError) -> (rest: RatingsDataset, held: RatingsDataset) {
        let heldCount = rowCount / k
        guard heldCount > 0 && heldCount < rowCount else {
            throw InputError(
                at: .holdOut, found: "\(k) for \(rowCount) ratings",
                expected: "a number from 2 to the number of ratings")
        }
        return try split(name: "\(name), one in \(k)", heldCount: heldCount) { ($0 + 1) % k == 0 }
    }

    /// Holds out a share of the ratings, drawn at random.
    public func split(holdingOut share: Double, seed: UInt64) throws(InputError) -> (
        rest: RatingsDataset, held: RatingsDataset
    ) {
        let isHeld = try heldOut(share, of: rowCount, name: name, seed: seed)
        return try split(name: "\(name), \(100 * share)%", heldCount: isHeld.count { $0 }) { isHeld[$0] }
    }

    private func split(
        name heldName: String, heldCount: Int, isHeld: (Int) -> Bool
    ) throws(InputError) -> (rest: RatingsDataset, held: RatingsDataset) {
        let rest = try PageBuffer<Rating>(count: rowCount - heldCount)
        let held = try PageBuffer<Rating>(count: heldCount)
        var (users, items) = (NameTable(), NameTable())
        // The new numbers of the users and items that remain.
        var userNumbers = [UInt32](repeating: Rating.unknown, count: self.users.count)
        var itemNumbers = [UInt32](repeating: Rating.unknown, count: self.items.count)
        func renumbered(_ number: UInt32, _ numbers: inout [UInt32], _ names: inout NameTable, _ old: NameTable)
            -> UInt32
        {
            if numbers[Int(number)] == Rating.unknown {
                numbers[Int(number)] = UInt32(names.insert(old[Int(number)]))
            }
            return numbers[Int(number)]
        }
        var next = 0
        for row in 0..<rowCount where !isHeld(row) {
            var rating = unsafe buffer.pointer[row]
            rating.user = renumbered(rating.user, &userNumbers, &users, self.users)
            rating.item = renumbered(rating.item, &itemNumbers, &items, self.items)
            unsafe rest.pointer[next] = rating
            next += 1
        }
        var unknown = Unknown()
        var strangers = (users: Set<UInt32>(), items: Set<UInt32>())
        next = 0
        for row in 0..<rowCount where isHeld(row) {
            let rating = unsafe buffer.pointer[row]
            let (user, item) = (userNumbers[Int(rating.user)], itemNumbers[Int(rating.item)])
            if user == Rating.unknown { strangers.users.insert(rating.user) }
            if item == Rating.unknown { strangers.items.insert(rating.item) }
            if user == Rating.unknown || item == Rating.unknown { unknown.ratings += 1 }
            unsafe held.pointer[next] = Rating(user: user, item: item, value: rating.value)
            next += 1
        }
        (unknown.users, unknown.items) = (strangers.users.count, strangers.items.count)
        return (
            RatingsDataset(
                name: name, users: users, items: items, unknown: Unknown(), ratings: rest, columnNames: columnNames),
            RatingsDataset(
                name: heldName, users: users, items: items, unknown: unknown, ratings: held, columnNames: columnNames)
        )
    }
}
