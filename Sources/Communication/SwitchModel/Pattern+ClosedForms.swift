/// The total time (makespan) of a communication pattern, as a number and as a formula.
package struct ClosedForm: Sendable, Equatable {
    package let seconds: Double
    /// The formula as text. It uses t_latency, t_transfer for the whole vector, and N workers. For `asgd` it also uses
    /// T updates of t_compute each.
    package let formula: String

    package init(seconds: Double, formula: String) {
        self.seconds = seconds
        self.formula = formula
    }
}

extension Pattern {
    /// The total time of the pattern for at least one worker and a vector of `megabytes` (10^6 bytes, as sent) in equal
    /// chunks. The result is exact up to rounding. For unequal chunks, simulate the pattern with `PatternPrograms`.
    ///
    /// `updates` (at least 1; default: N) and `computeSeconds` apply only to `asgd` and `parameterServer`. For
    /// `parameterServer`, `updates` must be a multiple of N.
    ///
    /// The ring and the multi-server pattern take 2(N-1) steps with N workers. This differs from the book; see
    /// Bench/Checks/Book/ERRATA.md.
    package func closedForm(
        workers: Int, megabytes: Double, over cost: NetworkCost, updates: Int? = nil, computeSeconds: Double = 0
    ) -> ClosedForm {
        let form = ClosedForms(
            workers: workers, latency: cost.latencySeconds, transfer: cost.transferSeconds(megabytes: megabytes),
            isPipelined: cost.ports == .pipelined)
        return switch self {
        case .parameterServer: form.parameterServer(updates: updates ?? workers, computeSeconds: computeSeconds)
        case .ringAllReduce: form.chunked(steps: 2 * (workers - 1), "2 (N-1)")
        case .multiServer: form.multiServer
        case .reduceScatter, .allGather: form.chunked(steps: workers - 1, "(N-1)")
        case .ringUnpartitioned: form.whole(messages: 2 * (workers - 1), "2 (N-1)")
        case .treeAllReduce: form.tree
        case .recursiveDoubling: form.recursiveDoubling
        case .halvingDoubling: form.halvingDoubling
        case .ringExchange: form.ringExchange
        case .broadcast: form.broadcast
        case .asgd:
            // The result is nil only for several servers with unequal chunks.
            ServerLoads(megabytes: [megabytes]).closedForm(
                workers: workers, over: cost, updates: updates ?? workers, computeSeconds: computeSeconds)!
        }
    }
}

/// The formulas of all patterns. `transfer` is t_transfer for the whole vector, and a message time is
/// t_latency + t_transfer. With `.pipelined` ports (`isPipelined`), a port is busy only for t_transfer.
private struct ClosedForms {
    let workers: Int
    let latency: Double
    let transfer: Double
    let isPipelined: Bool

    private var messageSeconds: Double { latency + transfer }
    private var floorLog2: Int { workers.floorLog2 }
    private var ceilingLog2: Int { workers.ceilingLog2 }
    private var isPowerOfTwo: Bool { floorLog2 == ceilingLog2 }

    /// The time of `messages` whole vectors, one after the other. `countText` is their number as a formula.
    func whole(messages: Int, _ countText: String) -> ClosedForm {
        ClosedForm(seconds: Double(messages) * messageSeconds, formula: "\(countText) (t_latency + t_transfer)")
    }

    /// The time of `steps` chunks, one after the other.
    func chunked(steps: Int, _ countText: String) -> ClosedForm {
        ClosedForm(
            seconds: Double(steps) * (latency + transfer / Double(workers)),
            formula: "\(countText) (t_latency + t_transfer / N)")
    }

    /// In each of the two halves, a rank sends its N - 1 messages back to back, and no two messages compete for a
    /// receive port.
    ///
    /// With `.occupied` ports, a half takes (N - 1) (t_latency + t_transfer / N), as in a ring. With `.pipelined` ports
    /// the latencies overlap, so it takes t_latency + (N - 1) t_transfer / N. In a ring they cannot overlap, because
    /// each step needs the result of the previous one.
    var multiServer: ClosedForm {
        guard isPipelined, workers > 1 else { return chunked(steps: 2 * (workers - 1), "2 (N-1)") }
        return ClosedForm(
            seconds: 2 * (latency + Double(workers - 1) * transfer / Double(workers)),
            formula: "2 t_latency + 2 (N-1)/N t_transfer")
    }

    /// In the first iteration, N messages pass through the server's receive port, and then N through its send port.
    ///
    /// Later iterations overlap: the workers that get the model first already send their next gradients while the
    /// server still serves the others. So only the last worker's gradient adds time, and an iteration takes N + 1
    /// message times.
    func parameterServer(updates: Int, computeSeconds: Double) -> ClosedForm {
        let initial =
            isPipelined
            ? ClosedForm(
                seconds: 2 * (latency + Double(workers) * transfer), formula: "2 (t_latency + N t_transfer)")
            : whole(messages: 2 * workers, "2 N")
        let computeTerm = computeSeconds > 0 ? " + t_compute" : ""
        let laterIterations = Double(updates / workers - 1)
        if laterIterations == 0 {
            return ClosedForm(seconds: initial.seconds + computeSeconds, formula: initial.formula + computeTerm)
        }
        let later = isPipelined ? 2 * latency + Double(workers + 1) * transfer : Double(workers + 1) * messageSeconds
        let laterText = isPipelined ? "2 t_latency + (N+1) t_transfer" : "(N+1) (t_latency + t_transfer)"
        return ClosedForm(
            seconds: initial.seconds + computeSeconds + laterIterations * (later + computeSeconds),
            formula: "\(initial.formula)\(computeTerm) + (T/N - 1) (\(laterText)\(computeTerm))")
    }

    var ringExchange: ClosedForm {
        guard workers > 1 else { return ClosedForm(seconds: 0, formula: "0") }
        return isPipelined
            ? ClosedForm(seconds: latency + 2 * transfer, formula: "t_latency + 2 t_transfer")
            : ClosedForm(seconds: 2 * messageSeconds, formula: "2 t_latency + 2 t_transfer")
    }

    /// The time of a broadcast along a binomial tree. With `.pipelined` ports, the root starts a message every
    /// t_transfer.
    ///
    /// To find when a rank has the vector, write its number with ceil(log2 N) binary digits. Each 1 adds one message
    /// time. Each 0 before the last 1 adds one t_transfer. If N is not a power of two, no rank's number consists only
    /// of ones. The broadcast then takes one latency less than ceil(log2 N) message times.
    var broadcast: ClosedForm {
        guard isPipelined, !isPowerOfTwo else { return whole(messages: ceilingLog2, "ceil(log2 N)") }
        return ClosedForm(
            seconds: Double(floorLog2) * latency + Double(ceilingLog2) * transfer,
            formula: "floor(log2 N) t_latency + ceil(log2 N) t_transfer")
    }

    /// The time of a tree AllReduce: a reduction to the root, followed by a broadcast. If N = 2^m, the reduction takes
    /// m message times.
    ///
    /// For other N, the root's last child has an incomplete subtree, so its message comes early. With `.pipelined`
    /// ports, the reduction then takes ceil(log2 N) - 1 message times plus a delay, because that message holds up those
    /// of the other children.
    ///
    /// The delay is t_transfer - `skipped` * t_latency, but at least 0. `skipped` comes from the binary digits of
    /// N - 1. It is the number of zeros right after the leading 1, but at most the number of all zeros minus one.
    var tree: ClosedForm {
        guard isPipelined, !isPowerOfTwo else { return whole(messages: 2 * ceilingLog2, "2 ceil(log2 N)") }
        // The last rank has `ceilingLog2` binary digits.
        let lastRank = workers - 1
        let zeros = ceilingLog2 - lastRank.nonzeroBitCount
        let withoutLeadingOne = lastRank - (1 << (ceilingLog2 - 1))
        let remainingDigits = withoutLeadingOne == 0 ? 0 : withoutLeadingOne.floorLog2 + 1
        let zerosAfterLeadingOne = ceilingLog2 - 1 - remainingDigits
        let skipped = min(zeros - 1, zerosAfterLeadingOne)
        return ClosedForm(
            seconds: Double(ceilingLog2 - 1) * messageSeconds + max(0, transfer - Double(skipped) * latency)
                + broadcast.seconds,
            formula: """
                (ceil(log2 N) - 1) (t_latency + t_transfer) + max(0, t_transfer - \(skipped) t_latency) + \
                \(broadcast.formula)
                """)
    }

    /// Let N = 2^p + r with 0 < r < 2^p. The r extra ranks first send their vectors to a neighbour. Then come p rounds,
    /// and one message back to the extra ranks.
    ///
    /// With `.pipelined` ports these steps partly overlap. The last message arrives at (p + 1) (t_latency + t_transfer)
    /// + max(0, t_transfer - j t_latency), where j = p - 1 - ceil(log2 r). The second term was found by simulation in
    /// exact arithmetic for N < 300, and is not proved.
    var recursiveDoubling: ClosedForm {
        guard !isPowerOfTwo else { return whole(messages: floorLog2, "log2 N") }
        guard isPipelined else { return whole(messages: floorLog2 + 2, "(floor(log2 N) + 2)") }
        let extraRanks = workers - (1 << floorLog2)
        let j = floorLog2 - 1 - extraRanks.ceilingLog2
        return ClosedForm(
            seconds: Double(floorLog2 + 1) * messageSeconds + max(0, transfer - Double(j) * latency),
            formula: j < 0
                ? "(floor(log2 N) + 2) (t_latency + t_transfer)"
                : "(floor(log2 N) + 1) (t_latency + t_transfer) + max(0, t_transfer - \(j) t_latency)")
    }

    /// Each half has ceil(log2 N) rounds. In a round all ranks send the same amount, so none waits. Over all rounds of
    /// a half, a rank sends N - 1 chunks.
    var halvingDoubling: ClosedForm {
        ClosedForm(
            seconds: 2 * Double(ceilingLog2) * latency + 2 * transfer * Double(workers - 1) / Double(workers),
            formula: "2 ceil(log2 N) t_latency + 2 (N-1)/N t_transfer")
    }
}
