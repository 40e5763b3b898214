package import Platform

/// Which ranks of a fabric have a core of their own, and therefore how they wait for each other.
package struct RankCores: Sendable {
    /// How long each rank spins while it waits. `.long` is for a core of its own, and `.never` for a shared core.
    package let spinning: [Spinning]

    package init(_ spinning: [Spinning]) { self.spinning = spinning }

    /// - `placement`: where the ranks run; nil if they are not pinned.
    /// - `passive`: the number of ranks at the end that run no program, and so need no core.
    /// - `spansProcesses`: whether other processes may compete with the ranks for their cores.
    package init(count: Int, passive: Int, placement: Placement?, spansProcesses: Bool) {
        let active = count - passive
        let cpus = placement?.workers.prefix(active).compactMap(\.cpu) ?? []
        let unpinnedSpinning = Spinning(threads: active)
        if spansProcesses {
            let outnumberCPUs = Spinning(threads: count) == .never
            self.init(Array(repeating: outnumberCPUs ? .never : .briefly, count: count))
        } else if cpus.count == active {  // All active ranks are pinned.
            let ranksOnCPU = Dictionary(cpus.map { ($0, 1) }, uniquingKeysWith: +)
            self.init(cpus.map { ranksOnCPU[$0] == 1 ? .long : .never } + Array(repeating: .never, count: passive))
        } else {
            self.init((0..<count).map { $0 < active ? unpinnedSpinning : .never })
        }
    }

    /// Whether every rank spins while it waits, so that ranks rarely sleep.
    package var allSpin: Bool { !spinning.contains(.never) }

    /// Whether more than half of the ranks have a core of their own. A majority is enough, so that one server on a
    /// shared core does not change the result.
    package var mostHaveOwnCore: Bool { 2 * spinning.count { $0 == .long } > spinning.count }
}
