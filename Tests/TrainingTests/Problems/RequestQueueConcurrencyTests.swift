import Platform
import Testing

@testable import Training

@Suite struct RequestQueueConcurrencyTests {
    private static let workers = 4

    /// Thread k < `workers` asks for up to `steps` gradients and checks them. Returns how many each has received.
    ///
    /// Thread `workers` + k serves `lanes[k]`, writes x + 1, and calls `served` before each reply.
    private func exchange(
        steps: Int, lanes: [RequestQueue.Lane], served: @Sendable (HostRequest, RequestQueue) -> Void = { _, _ in }
    ) throws -> [Int] {
        let queue = RequestQueue()
        let problem = HostedProblem(.init(name: "host", start: [0], rowCount: 1), queue: queue)
        let sources = try (0..<Self.workers).map { _ in try HostedGradients(problem, batchSize: 1) }
        let counts = Locked<[Int]>([])
        let mistakes = Locked(0)
        try WorkerTeam(placement: .unpinned(workers: Self.workers + lanes.count)).run { thread in
            if thread >= Self.workers {
                let lane = lanes[thread - Self.workers]
                while case .request(let request) = queue.take(from: lane, deadline: .max, thread: UInt(thread)) {
                    if lane != .all && lane != .worker(request.minibatch?.worker) { mistakes.withLock { $0 += 1 } }
                    served(request, queue)
                    let x = UnsafePointer<Float>(bitPattern: request.x)!.pointee
                    UnsafeMutablePointer<Float>(bitPattern: request.gradient)!.pointee = x + 1
                    if (try? queue.reply(to: request.id, with: .gradient)) == nil { mistakes.withLock { $0 += 1 } }
                }
                return
            }
            var count = 0
            while count < steps {
                // These arrays end with the step, so the sanitizer sees any later access by the host.
                let (x, rows) = ([Float(10_000 * thread + count)], [0])
                var gradient: [Float] = [0]
                var span = gradient.mutableSpan
                sources[thread].announce(MinibatchName(seed: 1, worker: thread, step: count))
                guard sources[thread].gradient(at: x.span, chosen: rows.span, into: &span) else { break }
                if span[0] != x[0] + 1 { mistakes.withLock { $0 += 1 } }
                count += 1
            }
            let isLast = counts.withLock { [count] in
                $0.append(count)
                return $0.count == Self.workers
            }
            if isLast { queue.cancel() }
        }
        #expect(mistakes.withLock { $0 } == 0)
        return counts.withLock { $0 }
    }

    @Test(arguments: [[.all], [.all, .all, .worker(nil)], (0..<workers).map { .worker($0) }] as [[RequestQueue.Lane]])
    func `every request gets its own reply`(lanes: [RequestQueue.Lane]) throws {
        #expect(try exchange(steps: 200, lanes: lanes) == [200, 200, 200, 200])
    }

    @Test func `a cancel ends all waits, but only after the host's last access`() throws {
        for last in UInt64(1)...20 {
            let counts = try exchange(steps: .max, lanes: [.all, .all]) { request, queue in
                if request.id == last { queue.cancel() }
            }
            #expect(counts.count == Self.workers)
        }
    }
}
