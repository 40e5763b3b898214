// Chooses the groups of the hierarchical AllReduce according to the cores on which the workers run.

package import Platform
import Reporting
package import SwitchModel

extension Hierarchy {
    /// Groups the workers by socket, by memory node or by L3 cache, trying these in order. A grouping is accepted if it
    /// gives several groups of equal size, with more than one worker each. If none is accepted, the result is about
    /// sqrt(N) groups of consecutive ranks.
    package init(following workers: [Placement.Worker], at place: String) throws(InputError) {
        let parts: [(Placement.Worker) -> Int?] = [\.package, \.node, \.cache]
        let found = parts.map { part in
            Dictionary(grouping: workers.indices) { part(workers[$0]) }.values.sorted { $0[0] < $1[0] }
        }
        let even = found.first { groups in
            groups.count > 1 && groups.allSatisfy { $0.count == groups[0].count && $0.count > 1 }
        }
        let count = (1...workers.count).prefix { $0 * $0 <= workers.count }.last(where: workers.count.isMultiple)!
        let size = workers.count / count
        try self.init(groups: even ?? (0..<count).map { Array($0 * size..<($0 + 1) * size) }, at: place)
    }

    /// Makes `count` groups of consecutive ranks. If `count` is nil, the groups follow the workers' cores.
    package init(groups count: Int?, following workers: [Placement.Worker], at place: String) throws(InputError) {
        guard let count else {
            try self.init(following: workers, at: place)
            return
        }
        guard workers.count.isMultiple(of: count) else {
            throw InputError(
                at: place, found: "\(count) groups of \(Quantity.plural(workers.count, "worker"))",
                expected: "a number of groups that divides the number of workers")
        }
        let size = workers.count / count
        try self.init(groups: (0..<count).map { Array($0 * size..<($0 + 1) * size) }, at: place)
    }
}
