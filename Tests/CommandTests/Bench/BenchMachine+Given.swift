import Benchmarks
import Measurement
import Platform

extension BenchMachine {
    /// The real machine, except that the distance between its cores never changes. So every round counts.
    static var unmoved: Self {
        var machine = Self()
        machine.lineWatch = { placement in
            try CacheLineWatch(across: placement).map { CacheLineWatch(cpus: $0.cpus) { 50e-9 } }
        }
        return machine
    }

    /// An idle machine whose clock stands still. By default, every contestant and operation has a time of its own.
    static func idle(
        _ seconds: @escaping @Sendable (Case) -> Double = { 1e-9 * Double($0.bytes + $0.name.count + 7 * $0.operation) }
    ) -> Self {
        var machine = unmoved
        machine.now = { 0 }
        machine.lostShares = { _ in [0] }
        machine.clockWarning = nil
        machine.givenSeconds = seconds
        return machine
    }

    /// A machine that causes all three warnings: it is busy, its clock is slow, and the first round exceeds any limit.
    static func disturbed(_ seconds: @escaping @Sendable (Case) -> Double) -> Self {
        var machine = idle(seconds)
        let now = Locked<UInt64>(0)
        machine.now = {
            now.withLock { time in
                time += 100_000_000_000
                return time
            }
        }
        machine.lostShares = { _ in [1] }
        machine.clockWarning = ClockCost.warning(reading: machine.now)
        return machine
    }
}
