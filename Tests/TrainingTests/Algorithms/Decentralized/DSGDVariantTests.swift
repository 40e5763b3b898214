import Graphs
import Measurement
import Messaging
import Platform
import Testing

@testable import Training

/// dsgd with local steps, with exchanged gradients, and with models that do not start alike.
@Suite struct DSGDVariantTests: GossipTests {
    @Test(arguments: ["ring", "one-peer-exponential"], ["native", "virtual", "wall"])
    func `with a period, every H-th step mixes by the next round of the graph`(graph: String, clock: String) throws {
        let gradients = try RowGradients(4)
        let mixing = try Mixing(GraphChoice(parsing: graph).make(workers: 4))
        var x = gradients.start
        for t in 0..<14 {
            x = sum(x, -Self.gamma, gradients(x))
            if t % 4 == 3 { x = mixed(mixing.matrix(round: t / 4 % mixing.period), x) }
        }
        let (result, models) = try run("dsgd:topology=\(graph),period=4", workers: 4, steps: 14) {
            $0.clock = clockOptions(clock)
        }
        expect(models, x, graph)
        if clock == "virtual", graph == "ring", let exchange = result.record.exchange {
            // Three rounds of two messages from each worker.
            let messages: Double = 3 * 8
            #expect(exchange.messagesPerIteration == messages / 14)
            #expect(abs(exchange.predictedSecondsPerIteration! / exchange.secondsPerIteration - 1) < 1e-9)
        }
    }

    @Test(arguments: ["native", "virtual"]) func `with a period, a time limit ends all ranks after the same step`(
        clock: String
    ) throws {
        let (result, _) = try run("dsgd:topology=path,period=3", workers: 5, steps: 100_000) {
            ($0.clock, $0.maxSeconds) = (clockOptions(clock), 0.02)
        }
        #expect(result.record.status == .timeLimit)
    }

    @Test func `exchanged gradients follow their iteration, and leave the models apart`() throws {
        let gradients = try RowGradients(5)
        let w = try Mixing(GraphChoice(parsing: "ring").make(workers: 5)).matrix()
        var x = gradients.start
        for _ in 0..<50 { x = sum(x, -Self.gamma, mixed(w, gradients(x))) }
        expect(try run("dsgd:exchange=gradients", workers: 5).models, x, "gradients")
        #expect(try distance(x) > 10 * distance(run("dsgd", workers: 5).models.map { $0.map(Double.init) }))
    }

    @Test func `spread models have the mean and the distance that were asked for, and dsgd forgets them`() throws {
        let (spread, models) = try run("dsgd", workers: 5, steps: 80) { $0.startSpread = 3 }
        let (equal, expected) = try run("dsgd", workers: 5, steps: 80)
        let (first, plain) = (spread.record.points[0], equal.record.points[0])
        #expect(abs(first.consensusDistance! - 9) < 1e-4 && plain.consensusDistance == 0)
        #expect(abs(first.loss - plain.loss) < 1e-5)
        expect(models, expected.map { $0.map(Double.init) }, "after 80 steps")
    }
}
