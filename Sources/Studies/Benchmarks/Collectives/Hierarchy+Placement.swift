// Chooses the groups of the hierarchical AllReduce according to the cores on which the workers run.

package import Platform
import Reporting
package import SwitchModel

extension Hierarchy {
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
