// Measures the latencies between cores, for `relaxed machine` and for a survey. The main thread uses this code.

import Benchmarks
import Measurement
package import Platform
package import Reporting

extension CoreLatencies {
    /// Measures the latencies. Throws unless there are at least two workers, each pinned to a CPU of its own.
    package init(measuring placement: Placement, mostSeconds: Double) throws(InputError) {
        let workers = placement.workers.count
        let cpus = Set(placement.workers.compactMap(\.cpu)).count
        guard workers > 1, cpus == workers else {
            throw InputError(
                at: "\(Setting("measure-latency"))",
                found: Quantity.plural(workers, "worker")
                    + (cpus == 0 ? " without pinning" : " on \(Quantity.plural(cpus, "CPU"))"),
                expected: "at least 2 workers, each pinned to a CPU of its own")
        }
        self.init(
            seconds: try CacheLineProbe.seconds(among: placement, mostSeconds: mostSeconds), workers: placement.workers)
    }
}
