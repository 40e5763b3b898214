// Defines the cumulative messages that push-sum sends if faults may lose messages. Runs on the thread of each rank.

internal import Collectives
internal import Graphs
internal import Messaging
internal import Platform

/// The sums of all shares that a worker has sent to others and received from them (Vaidya, Hadjicostis,
/// Dominguez-Garcia 2011). A message contains the sum of all shares so far, so it makes up for the messages that were
/// lost before it.
///
/// The total of the workers' values and of the shares in flight does not change, except for rounding. A worker sends no
/// share to a target that it knows to be unreachable; it does not know which messages are lost. The sums grow with the
/// steps, so they are doubles, each sent as two floats.
struct RunningSums {
    /// The state for one round of a graph whose links repeat periodically. In a round, all targets get the same share.
    private struct Round {
        let peers: NeighbourRound
        let targets: [Int]
        let sources: [Int]
        /// The sums sent to each target, and received from each source.
        var sent: [[Double]]
        var received: [[Double]]
        /// For each source, the number of steps since its last message arrived. That is the age of the oldest share in
        /// its next message.
        var silentSteps: [UInt64]
    }

    private var rounds: [Round]
    private let faults: Faults
    private let messages: [Vector]
    /// The number of values in a share.
    private let count: Int

    /// Allocates a worker's messages, and counts the memory of its sums.
    static func makeMessages(for worker: RankWorker, _ graph: any Graph, count: Int) throws(InputError) -> [Vector] {
        let degrees = (0..<graph.period).map { graph.targets(of: worker.rank, round: $0).count }
        try MemoryCount.add(2 * MemoryLayout<Double>.stride * count, times: degrees.reduce(0, +))
        return try worker.makeVectors(degrees.max() ?? 0, count: 2 * count)
    }

    /// `messages` must be the buffers that `makeMessages` returned.
    init(_ graph: any Graph, rank: Int, count: Int, under faults: Faults, _ messages: [Vector]) {
        self.faults = faults
        self.messages = messages
        self.count = count
        let zeros = [Double](repeating: 0, count: count)
        rounds = (0..<graph.period).map { round in
            let targets = graph.targets(of: rank, round: round)
            let sources = graph.sources(of: rank, round: round)
            return Round(
                peers: NeighbourRound(
                    targets: graph.slots(of: rank, round: round), sources: sources,
                    receivingOrder: graph.receivingOrder(of: rank, round: round)),
                targets: targets, sources: sources, sent: targets.map { _ in zeros },
                received: sources.map { _ in zeros },
                silentSteps: sources.map { _ in 0 })
        }
    }

    /// Sends shares of `sum` to the targets of step `t`, and adds the received shares to it.
    mutating func exchange(_ sum: Vector, step t: UInt64, of worker: RankWorker, over communicator: Communicator) throws
    {
        let roundIndex = Int(t % UInt64(rounds.count))
        let count = count
        let period = UInt64(rounds.count)
        let rank = communicator.rank
        let peers = rounds[roundIndex].peers
        let targets = rounds[roundIndex].targets
        let reachable = targets.indices.filter { faults.passage(from: rank, to: targets[$0], round: t) != .missing }
        let keptShare = 1 / Float(1 + reachable.count)
        for link in reachable {
            // Move the array out of `rounds` for the loop: a nested lookup per element takes ten times as long as the
            // sums.
            var sent: [Double] = []
            swap(&sent, &rounds[roundIndex].sent[link])
            sum.withSpan { sum in
                messages[link].withMutableSpan { message in
                    var sent = sent.mutableSpan
                    for i in 0..<count {
                        // This worker keeps its part, rounded to a float. The targets share the rest equally.
                        let share = (Double(sum[i]) - Double(keptShare * sum[i])) / Double(reachable.count)
                        sent[i] += share
                        // Send the double as two floats: its rounded value, and the remainder.
                        let rounded = Float(sent[i])
                        message[i] = rounded
                        message[count + i] = Float(sent[i] - Double(rounded))
                    }
                }
            }
            swap(&sent, &rounds[roundIndex].sent[link])
        }
        sum.scale(by: keptShare)
        // Move the received sums into `round`, so that changing them copies no array.
        var round = rounds[roundIndex]
        rounds[roundIndex].received = []
        // This round recurs every `period` steps.
        for link in round.silentSteps.indices { round.silentSteps[link] += period }
        try communicator.exchange(
            Array(messages.prefix(targets.count)), count: 2 * count, in: peers, at: t, under: faults
        ) { link, theirs in
            var received: [Double] = []
            swap(&received, &round.received[link])
            sum.withMutableSpan { sum in
                var received = received.mutableSpan
                for i in 0..<count {
                    let total = Double(theirs[i]) + Double(theirs[count + i])
                    let next = sum[i] + Float(total - received[i])
                    // Record only the amount that was really added to the float sum. The next message then makes up for
                    // the rounding error.
                    received[i] += Double(next) - Double(sum[i])
                    sum[i] = next
                }
            }
            swap(&received, &round.received[link])
            worker.recordStaleness(round.silentSteps[link] - period, of: round.sources[link])
            round.silentSteps[link] = 0
        }
        rounds[roundIndex] = round
    }

    /// The amount of element `i` that this rank has sent, minus the amount that it has received. Summed over all ranks,
    /// this is the amount in flight.
    func netSent(at i: Int) -> Double {
        rounds.reduce(0) { sum, round in
            sum + round.sent.reduce(0) { $0 + $1[i] } - round.received.reduce(0) { $0 + $1[i] }
        }
    }
}
