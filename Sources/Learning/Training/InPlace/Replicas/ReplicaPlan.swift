// Decides which workers of hogwild share a replica of the model, and how replicas are merged.

internal import Platform

/// The copies of a model, and the tree along which they are merged. Replicas merge into a copy for their last-level
/// cache, these merge into a copy for their NUMA node, and these merge into the model. A level is skipped if its copy
/// would have only one child, or would cover all replicas.
struct ReplicaPlan: Equatable, Sendable {
    struct Copy: Equatable, Sendable {
        /// The index of the copy into which this one is merged. A parent comes before its children.
        let parent: Int
        /// The ranks of the workers that update this copy, in ascending order. Empty for a copy that only receives
        /// merges from other copies.
        let members: [Int]
        /// The first worker that uses this copy. The copy is allocated on that worker's memory node.
        let owner: Int
        /// The number of copies that are merged into this one.
        fileprivate(set) var children: Int
    }

    /// The first copy is the model, which is its own parent. Empty if all workers update the model itself.
    let copies: [Copy]
    /// The index of the copy that each rank updates; 0 for the model itself.
    let copyOfRank: [Int]

    /// The plan for a layout other than `auto` and `frequent`. `caches` has the CPUs of each last-level cache.
    init(_ layout: HogwildLayout, workers: [Placement.Worker], caches: [[Int]]) {
        precondition(layout != .auto && layout != .frequent, "\(layout) has no replicas")
        let nodes = workers.map { $0.memoryNode ?? 0 }
        var cacheOf: [Int: Int] = [:]
        for (index, cpus) in caches.enumerated() { for cpu in cpus { cacheOf[cpu] = index } }
        let cacheOfRank = workers.map { $0.cpu.flatMap { cacheOf[$0] } ?? -1 }
        let groups: [[Int]] =
            switch layout {
            case .auto, .shared, .frequent: [workers.map(\.rank)]
            case .perCore: workers.map { [$0.rank] }
            case .perCache: Self.groups(cacheOfRank)
            case .perNode: Self.groups(nodes)
            }
        guard groups.count > 1 else {
            copies = []
            copyOfRank = workers.map { _ in 0 }
            return
        }
        var copyOfRank = workers.map { _ in 0 }
        var copies = [Copy(parent: 0, members: [], owner: 0, children: 0)]
        /// Adds `replicas` to the tree below the copy `parent`. They are grouped by each of `keys` in turn, from the
        /// coarsest grouping to the finest. A replica belongs to the node and the cache of its first worker.
        func add(_ replicas: [[Int]], below parent: Int, by keys: ArraySlice<[Int]>) {
            let parts =
                keys.first.map { key in Self.groups(replicas.map { key[$0[0]] }) } ?? replicas.indices.map { [$0] }
            if parts.count == 1 { return add(replicas, below: parent, by: keys.dropFirst()) }
            for part in parts.map({ $0.map { replicas[$0] } }) {
                copies[parent].children += 1
                copies.append(
                    Copy(parent: parent, members: part.count == 1 ? part[0] : [], owner: part[0][0], children: 0))
                if part.count > 1 {
                    add(part, below: copies.count - 1, by: keys.dropFirst())
                } else {
                    for rank in part[0] { copyOfRank[rank] = copies.count - 1 }
                }
            }
        }
        add(groups, below: 0, by: [nodes, cacheOfRank])
        self.copies = copies
        self.copyOfRank = copyOfRank
    }

    /// Groups the positions of equal keys, in the order of their first occurrence.
    private static func groups(_ keys: [Int]) -> [[Int]] {
        var places: [Int: Int] = [:]
        var groups: [[Int]] = []
        for (rank, key) in keys.enumerated() {
            if let place = places[key] {
                groups[place].append(rank)
            } else {
                places[key] = groups.count
                groups.append([rank])
            }
        }
        return groups
    }

    /// The number of copies that workers update; 1 if they update the model itself.
    var replicas: Int { max(1, copies.count { !$0.members.isEmpty }) }

    /// All copies except the model, each after the copy that it is merged into.
    var upwards: Range<Int> { 1..<max(1, copies.count) }

    /// The approximate extra memory for the copies, in bytes. Each copy stores every parameter twice: its current value
    /// and its value at the last merge. All copies share one curvature per parameter.
    func memoryBytes(parameters: Int) -> Int {
        copies.isEmpty ? 0 : parameters.multiplied(by: 8 * upwards.count + 2)
    }
}
