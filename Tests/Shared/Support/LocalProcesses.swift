package import Messaging
import Platform

/// Runs `body` on `count` threads, each of which stands for a process, and returns their results.
///
/// The link between them needs no MPI. Like MPI at its slowest, it reads a message only when the receiver asks for it,
/// and often reports complete transfers late. Nothing arrives from one process at another while `isDelayed` says so.
package func onProcesses<Value: Sendable>(
    _ count: Int, ranksEach: Int = 1, stalls: StallWatch = StallWatch(),
    isDelayed: @escaping @Sendable (_ from: Int, _ to: Int) -> Bool = { _, _ in false },
    _ body: @escaping @Sendable (RankLayout) throws -> Value
) throws -> [Result<Value, any Error>] {
    let network = Network(isDelayed: isDelayed)
    let results = Locked<[Result<Value, any Error>?]>(Array(repeating: nil, count: count))
    try WorkerTeam(placement: .unpinned(workers: count)).run { process in
        let result = Result {
            let group = try ProcessGroup(stalls: stalls) { LocalLink(network, process: process, count: count) }
            do {
                let value = try body(RankLayout(group, ranksPerProcess: ranksEach))
                group.close()
                return value
            } catch {
                group.close(error: "\(error)")
                throw error
            }
        }
        results.withLock { $0[process] = result }
    }
    return results.withLock { $0.map { $0! } }
}

private final class Network: Sendable {
    struct Transfer {
        let number: UInt
        /// Nil in a receive from any process.
        let from: Int?
        let to: Int
        let lane: LinkLane
        let address: UInt
        let byteCount: Int
    }

    struct State {
        var sends: [Transfer] = []
        var receives: [Transfer] = []
        var complete: Set<UInt> = []
        var started: UInt = 0

        mutating func start(_ bytes: UnsafeRawBufferPointer, from: Int?, to: Int, _ lane: LinkLane) -> Transfer {
            started += 1
            return Transfer(
                number: started, from: from, to: to, lane: lane, address: UInt(bitPattern: bytes.baseAddress),
                byteCount: bytes.count)
        }

        /// Carries out the receives of `process` that have a matching send, oldest first.
        mutating func deliver(to process: Int, from senders: [Int]) {
            for receive in receives where receive.to == process {
                let found = sends.firstIndex {
                    $0.to == process && $0.lane == receive.lane && (receive.from ?? $0.from) == $0.from
                        && senders.contains($0.from!)
                }
                guard let send = found.map({ sends.remove(at: $0) }) else { continue }
                precondition(send.byteCount <= receive.byteCount, "\(send.byteCount) bytes into \(receive.byteCount)")
                UnsafeMutableRawPointer(bitPattern: receive.address)!.copyMemory(
                    from: UnsafeRawPointer(bitPattern: send.address)!, byteCount: send.byteCount)
                receives.removeAll { $0.number == receive.number }
                complete.formUnion([send.number, receive.number])
            }
        }
    }

    let state = Locked(State())
    let isDelayed: @Sendable (_ from: Int, _ to: Int) -> Bool

    init(isDelayed: @escaping @Sendable (Int, Int) -> Bool) { self.isDelayed = isDelayed }
}

private final class LocalLink: ProcessLink {
    let process: Int
    let count: Int
    private let network: Network
    private var random: SplitMix
    private var header: LinkTransfer?

    init(_ network: Network, process: Int, count: Int) {
        self.network = network
        self.process = process
        self.count = count
        random = SplitMix(seed: UInt64(process))
    }

    func isOnThisMachine(_ other: Int) -> Bool { other == process }

    func send(_ bytes: UnsafeRawBufferPointer, to other: Int, on lane: LinkLane) -> LinkTransfer {
        network.state.withLock { state in
            let transfer = state.start(bytes, from: process, to: other, lane)
            state.sends.append(transfer)
            return LinkTransfer(bits: transfer.number)
        }
    }

    func receiveBody(into bytes: UnsafeMutableRawBufferPointer, from other: Int) -> LinkTransfer {
        receive(into: bytes, from: other, on: .bodies)
    }

    func takeHeader(into bytes: UnsafeMutableRawBufferPointer, attempts: Int) -> Bool {
        let transfer = header ?? receive(into: bytes, from: nil, on: .headers)
        header = isComplete(transfer) ? nil : transfer
        return header == nil
    }

    private func receive(into bytes: UnsafeMutableRawBufferPointer, from other: Int?, on lane: LinkLane) -> LinkTransfer
    {
        network.state.withLock { state in
            let transfer = state.start(UnsafeRawBufferPointer(bytes), from: other, to: process, lane)
            state.receives.append(transfer)
            return LinkTransfer(bits: transfer.number)
        }
    }

    func isComplete(_ transfer: LinkTransfer) -> Bool {
        if random.next().isMultiple(of: 4) { return false }
        return network.state.withLock { state in
            state.deliver(to: process, from: (0..<count).filter { !network.isDelayed($0, process) })
            return state.complete.remove(transfer.bits) != nil
        }
    }

    func sum(_ floats: UnsafeMutableBufferPointer<Float>) { preconditionFailure("only MPI has its own AllReduce") }

    func close() {
        network.state.withLock { $0.receives.removeAll { $0.number == header?.bits } }
    }
}
