// Numbers the workers of a log.

internal import Platform

/// The workers' own numbers, such as thread ids, in the order in which a log first names them.
struct LoggedWorkers {
    static let most = 1 << 16
    /// A prime, because thread ids are often multiples of a power of two.
    private static let cacheSize = 1_021

    private(set) var ids: [Int] = []
    private var indices: [Int: Int] = [:]
    /// Recent entries of `indices`. Hashing would take as long as parsing the line.
    private var cache = [(id: Int, index: Int)?](repeating: nil, count: cacheSize)

    /// The place of `id` in `ids`. Throws if the log `name` has too many workers.
    @inline(__always) mutating func index(of id: Int, in name: String) throws(InputError) -> Int {
        if let entry = cache[id % Self.cacheSize], entry.id == id { return entry.index }
        if indices[id] == nil {
            guard ids.count < Self.most else {
                throw InputError(at: name, found: "\(Self.most + 1) or more workers", expected: "at most \(Self.most)")
            }
            indices[id] = ids.count
            ids.append(id)
        }
        let index = indices[id]!
        cache[id % Self.cacheSize] = (id, index)
        return index
    }

    /// The places in `ids`, in ascending order of the workers' numbers. That order gives the ranks.
    var byRank: [Int] { ids.indices.sorted { ids[$0] < ids[$1] } }
}
