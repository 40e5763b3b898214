/// How a model is divided among servers. Workers visit all servers in the same order, each worker at its own pace
/// (section 4.1 of the book).
package struct ServerLoads: Sendable, Equatable {
    /// The size of each server's chunk, in megabytes of 10^6 bytes.
    package let megabytes: [Double]
    /// The number of gradients that one worker may have in flight. With more than one, a worker continues before its
    /// push has arrived.
    package let pipelined: Int

    package init(megabytes: [Double], pipelined: Int = 1) {
        precondition(!megabytes.isEmpty && pipelined >= 1, "\(megabytes.count) servers, \(pipelined) gradients")
        self.megabytes = megabytes
        self.pipelined = pipelined
    }

    /// Whether all servers hold the same amount.
    package var isEven: Bool { megabytes.allSatisfy { $0 == megabytes[0] } }

    /// The programs of N workers that take turns making T updates. The workers are the ranks 0..<N, and the servers
    /// follow them.
    package func programs(
        workers: Int, updates: Int, computeSeconds: @escaping @Sendable (_ rank: Int, _ update: Int) -> Double
    ) -> ServerPrograms {
        ServerPrograms(loads: self, workers: workers, updates: updates, computeSeconds: computeSeconds)
    }

    /// The total time for T updates by N equally fast workers; nil if the servers' chunks are not equal.
    ///
    /// Let each of the K chunks occupy a port for h seconds, and arrive m seconds after its start. Moving a whole model
    /// or gradient then takes M = (K - 1) h + m. A worker's cycle takes M + t_compute + M. With several gradients in
    /// flight it takes M + t_compute, because the worker does not wait for its pushes.
    ///
    /// Each port of a server needs N h to serve all workers once. The workers reach a server h apart and keep that
    /// order. So N updates take N h or one worker's cycle, whichever is longer.
    package func closedForm(
        workers: Int, over cost: NetworkCost, updates: Int, computeSeconds: Double
    ) -> ClosedForm? {
        guard isEven else { return nil }
        let serverCount = megabytes.count
        let message = cost.messageSeconds(megabytes: megabytes[0])
        let hold = cost.holdSeconds(megabytes: megabytes[0])
        let move = Double(serverCount - 1) * hold + message
        let fullCycle = 2 * move + computeSeconds
        let waitsForPushes = pipelined == 1
        let cycle = waitsForPushes ? fullCycle : move + computeSeconds
        // The last update begins after whole rounds of N updates, and after the workers ahead of it in its own round.
        let (rounds, workersAhead) = (updates - 1).quotientAndRemainder(dividingBy: workers)
        let seconds = Double(rounds) * max(cycle, Double(workers) * hold) + Double(workersAhead) * hold + fullCycle

        let latenciesOverlap = cost.ports == .pipelined
        let perServer = serverCount > 1 ? " / K" : ""
        let holdText = latenciesOverlap ? "t_transfer\(perServer)" : "(t_latency + t_transfer\(perServer))"
        let moveText = serverCount == 1 || latenciesOverlap ? "(t_latency + t_transfer)" : "(K t_latency + t_transfer)"
        let cycleText = "\(waitsForPushes ? "2 " : "")\(moveText) + t_compute"
        return ClosedForm(
            seconds: seconds,
            formula: "floor((T-1)/N) max(\(cycleText), N \(holdText)) + ((T-1) mod N) \(holdText) "
                + "+ 2 \(moveText) + t_compute")
    }
}

/// The programs of the workers of `ServerLoads`.
package struct ServerPrograms: RankPrograms {
    let loads: ServerLoads
    /// N, the number of workers.
    let workers: Int
    /// T, the number of updates of all workers together.
    let updates: Int
    fileprivate let computeSeconds: @Sendable (_ rank: Int, _ update: Int) -> Double

    package var rankCount: Int { workers + loads.megabytes.count }
    package var messageCount: Int { 2 * updates * loads.megabytes.count }

    /// A worker pulls all chunks one directly after the other, computes, and then pushes them in the same way.
    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        let serverCount = loads.megabytes.count
        let waitsForPushes = loads.pipelined == 1
        // An update has these steps: the pulls and the wait for them, the computation, the pushes and the wait for
        // them. With one gradient in flight, the worker also waits for its port between two pushes.
        let stepsBeforePushes = serverCount + 2
        let pushSteps = waitsForPushes ? 2 * serverCount : serverCount + 1
        let (update, offset) = step.quotientAndRemainder(dividingBy: stepsBeforePushes + pushSteps)
        guard rank < workers, update * workers + rank < updates else { return nil }
        if offset < serverCount { return .beginPull(from: workers + offset, megabytes: loads.megabytes[offset]) }
        if offset == serverCount { return .awaitPulled }
        if offset == serverCount + 1 { return .compute(seconds: computeSeconds(rank, update)) }
        let pushStep = offset - stepsBeforePushes
        if pushStep == pushSteps - 1 { return .awaitPosted(atMost: (loads.pipelined - 1) * serverCount) }
        if waitsForPushes && !pushStep.isMultiple(of: 2) { return .awaitSendPort }
        let chunk = waitsForPushes ? pushStep / 2 : pushStep
        return .post(to: workers + chunk, megabytes: loads.megabytes[chunk])
    }
}

/// Synchronous iterations of N workers and a server (Figure 4.1 of the book). All workers compute, the server collects
/// all gradients, and then it sends the model to each worker. One iteration without computation is the pattern
/// `parameterServer`.
package struct ServerIterations: RankPrograms {
    /// N, the number of workers.
    let workers: Int
    let megabytes: Double
    let iterations: Int
    let computeSeconds: Double

    package init(workers: Int, megabytes: Double, iterations: Int, computeSeconds: Double) {
        precondition(workers >= 1 && iterations >= 1, "\(workers) workers, \(iterations) iterations")
        self.workers = workers
        self.megabytes = megabytes
        self.iterations = iterations
        self.computeSeconds = computeSeconds
    }

    package var rankCount: Int { workers + 1 }
    package var messageCount: Int { 2 * workers * iterations }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        let isServer = rank == workers
        let stepsPerIteration = isServer ? 2 * workers : 3
        let (iteration, offset) = step.quotientAndRemainder(dividingBy: stepsPerIteration)
        guard iteration < iterations else { return nil }
        if isServer {
            return offset < workers ? .receive(from: offset) : .send(to: offset - workers, megabytes: megabytes)
        }
        return switch offset {
        case 0: .compute(seconds: computeSeconds)
        case 1: .send(to: workers, megabytes: megabytes)
        default: .receive(from: workers)
        }
    }
}
