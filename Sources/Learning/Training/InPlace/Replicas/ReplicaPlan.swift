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
        // Workers whose cache is unknown form one group, with the key -1.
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
        /// Adds `replicas`, each a list of ranks, to the tree below the copy `parent`. Each of `levels` has a key for
        /// every rank, such as its node, and groups the replicas by the key of their first rank. The coarsest is first.
        func add(_ replicas: [[Int]], below parent: Int, by levels: ArraySlice<[Int]>) {
            let branches: [[Int]] =
                if let keyOfRank = levels.first {
                    Self.groups(replicas.map { ranks in keyOfRank[ranks[0]] })
                } else {
                    replicas.indices.map { [$0] }
                }
            if branches.count == 1 { return add(replicas, below: parent, by: levels.dropFirst()) }
            for indices in branches {
                let firstRanks = replicas[indices[0]]
                let isReplica = indices.count == 1
                copies[parent].children += 1
                copies.append(
                    Copy(parent: parent, members: isReplica ? firstRanks : [], owner: firstRanks[0], children: 0))
                if isReplica {
                    for rank in firstRanks { copyOfRank[rank] = copies.count - 1 }
                } else {
                    add(indices.map { replicas[$0] }, below: copies.count - 1, by: levels.dropFirst())
                }
            }
        }
        add(groups, below: 0, by: [nodes, cacheOfRank])
        self.copies = copies
        self.copyOfRank = copyOfRank
    }

    /// Groups the positions of equal keys, in the order of their first occurrence.
    private static func groups(_ keys: [Int]) -> [[Int]] {
        var groupOfKey: [Int: Int] = [:]
        var groups: [[Int]] = []
        for (position, key) in keys.enumerated() {
            if let group = groupOfKey[key] {
                groups[group].append(position)
            } else {
                groupOfKey[key] = groups.count
                groups.append([position])
            }
        }
        return groups
    }

    /// The number of copies that workers update; 1 if they update the model itself.
    var replicas: Int { max(1, copies.count { !$0.members.isEmpty }) }

    /// The indices of all copies except the model, each after the copy that it is merged into.
    var upwards: Range<Int> { 1..<max(1, copies.count) }

    /// The approximate extra memory for the copies, in bytes. Each copy has two floats per parameter: its current
    /// value and its value at the last merge. All copies share one curvature of 2 bytes per parameter.
    func memoryBytes(parameters: Int) -> Int {
        copies.isEmpty ? 0 : parameters.multiplied(by: 8 * upwards.count + 2)
    }
}
