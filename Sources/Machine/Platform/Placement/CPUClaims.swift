// Tells other processes of this program which CPUs this one has chosen for its workers.

internal import Glibc

/// Lets processes see which CPUs others have chosen for their workers. The CPU load cannot show this, because a process
/// chooses long before its workers run. Two processes that start together would otherwise choose the same CPUs.
///
/// A claim is an advisory read lock on byte `cpu << 32 | process` of a file that every user can read. So nothing is
/// written, and the kernel releases the claims even if a process is killed. If the file cannot be opened or locked,
/// there are no claims.
package final class CPUClaims: Sendable, Equatable {
    /// The claims of all processes that see the same `/sys`.
    static let ofThisMachine = CPUClaims(path: "/sys/devices/system/cpu/kernel_max")

    /// Keeps CPUs claimed for as long as it exists.
    package final class Claim: Sendable {
        private let cpus: Set<Int>
        private let claims: CPUClaims
        private let process = getpid()

        fileprivate init(_ cpus: Set<Int>, in claims: CPUClaims) {
            self.cpus = cpus
            self.claims = claims
        }

        // A forked process must not release the claims of its parent.
        deinit { if process == getpid() { claims.state.withLock { $0.changeClaimCounts(cpus, by: -1) } } }
    }

    private let path: String
    private let owner: Int?
    private let patienceMilliseconds: Int
    private let state = Locked(OpenFile())

    /// `owner` distinguishes this object's claims from others. Default: the process ID.
    ///
    /// `claim` waits at most `patienceMilliseconds` for another process to finish choosing, because that process may
    /// have been suspended.
    package init(path: String, owner: Int? = nil, patienceMilliseconds: Int = 200) {
        self.path = path
        self.owner = owner
        self.patienceMilliseconds = patienceMilliseconds
    }

    deinit { state.withLock { $0.close() } }

    package static func == (a: CPUClaims, b: CPUClaims) -> Bool { a === b }

    /// Claims the CPUs that `choose` returns. `choose` receives the number of other processes that claim each CPU. Only
    /// one process chooses at a time.
    package func claim(_ choose: (_ claimed: [Int: Int]) -> Set<Int>) -> Claim {
        state.withLock { file in
            // A forked process would share the locks of its parent, so it opens the file again.
            if file.process != getpid() { file.open(path, owner: owner) }
            return file.locks.withExclusiveLock(waitingMilliseconds: patienceMilliseconds) {
                let cpus = choose(file.claimsOfOthers())
                file.changeClaimCounts(cpus, by: 1)
                return Claim(cpus, in: self)
            }
        }
    }
}

/// This process's handle on the lock file.
private struct OpenFile: Sendable {
    private(set) var process: pid_t = 0  // the process that has opened the file; 0 before `open`
    private var descriptor: Int32 = -1
    private var owner = 0
    /// The number of this process's claims on each CPU.
    private var counts: [Int: Int] = [:]

    mutating func open(_ path: String, owner: Int?) {
        close()
        process = getpid()
        self.owner = owner ?? Int(process)
        descriptor = unsafe Glibc.open(path, O_RDONLY | O_CLOEXEC)
    }

    mutating func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        self = OpenFile()
    }

    var locks: ByteLocks { ByteLocks(descriptor: descriptor) }

    mutating func changeClaimCounts(_ cpus: Set<Int>, by step: Int) {
        for cpu in cpus {
            counts[cpu, default: 0] += step
            let byte = cpu << 32 | owner
            locks.set(byte..<byte + 1, isLocked: counts[cpu] != 0)
        }
    }

    func claimsOfOthers() -> [Int: Int] {
        var claimed: [Int: Int] = [:]
        // The kernel reports only one lock in a range, so the search continues on both sides of that lock.
        var ranges = [0..<(CPUList.largest + 1) << 32]
        while let range = ranges.popLast() {
            // A claim locks exactly one byte.
            guard !range.isEmpty, let lock = locks.foreignLock(in: range), lock.length == 1 else { continue }
            let byte = lock.start
            claimed[byte >> 32, default: 0] += 1  // the high half of the offset is the CPU
            ranges += [range.lowerBound..<byte, byte + 1..<range.upperBound]
        }
        return claimed
    }
}
