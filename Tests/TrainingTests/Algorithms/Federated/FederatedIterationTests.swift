import Compression
import Measurement
import Platform
import Testing

@testable import Training

/// fedavg, scaffold and fedbuff against plain loops from their papers, on clients of unequal size.
@Suite struct FederatedIterationTests {
    private let problem = ClientsProblem()
    private let gamma = ClientsProblem.gamma

    /// Makes the clients' local steps on the minibatches that the last run has used.
    private final class Clients {
        let problem: ClientsProblem
        var batches: [[[Int]]]

        init(_ problem: ClientsProblem) { (self.problem, batches) = (problem, problem.batches.withLock { $0 }) }

        func train(_ n: Int, from x: [Double], steps: Int, plus: ([Double]) -> [Double]? = { _ in nil }) -> [Double] {
            (0..<steps).reduce(x) { y, _ in
                let g = problem.gradient(of: batches[n].removeFirst(), at: y)
                return y.adding(-ClientsProblem.gamma, plus(y).map { g.adding(1, $0) } ?? g)
            }
        }
    }

    private func drawn(_ share: Double, round: Int) throws -> [Int] {
        var settings = try NamedSettings(parsing: "draw:participants=\(share)", at: "test")
        let plan = RunPlan(problem: problem, workers: 4, options: TrainingOptions())
        return try ClientDraw(&settings, for: plan).clients(inRound: UInt64(round))
    }

    private func steps(_ n: Int, passes: Int?) -> Int { passes.map { $0 * ((problem.sizes[n] + 1) / 2) } ?? 3 }

    /// The model after `rounds` rounds. `move` is the server's step, and `send` what it gets of a client's change.
    private func fedavg(
        rounds: Int, share: Double = 1, passes: Int? = nil, mu: Double = 0,
        send: (Int, [Double]) -> [Double] = { $1 }, move: ([Double], [Double]) -> [Double] = { $0.adding(1, $1) }
    ) throws -> [Double] {
        let clients = Clients(problem)
        var x = problem.start
        for round in 0..<rounds {
            let drawn = try drawn(share, round: round)
            let rows = Double(drawn.reduce(0) { $0 + problem.sizes[$1] })
            var mean = problem.start
            for n in drawn {
                let y = clients.train(n, from: x, steps: steps(n, passes: passes)) { $0.adding(-1, x).map { mu * $0 } }
                mean = mean.adding(Double(problem.sizes[n]) / rows, send(n, y.adding(-1, x)))
            }
            x = move(x, mean)
        }
        // The only unused minibatches are those that measured varsigma, at the first and the last model.
        #expect(clients.batches == problem.sizes.indices.map { [problem.rows(of: $0), problem.rows(of: $0)] })
        return x
    }

    @Test(arguments: 1...5) func `fedavg and fedprox match their iteration`(rounds: Int) throws {
        for (share, passes, mu) in [(1.0, nil, 0.0), (0.5, nil, 0.7), (0.75, 2, 0), (0.25, 1, 0.3)] {
            let length = passes.map { "local-epochs=\($0)" } ?? "period=3"
            let result = try problem.run(
                "fedavg:participants=\(share),\(length),prox=\(mu == 0 ? "0" : "\(mu)")", rounds: rounds)
            #expect(result.record.partition?.rows == [5, 8, 4, 7] && result.record.updates == rounds)
            #expect(
                try fedavg(rounds: rounds, share: share, passes: passes, mu: mu).distance(from: result.parameters)
                    < 1e-5)
        }
    }

    @Test(arguments: 1...4) func `the optimizers of the server match their iteration`(rounds: Int) throws {
        var result = try problem.run("fedavg:period=3,server-step=1.5", rounds: rounds)
        #expect(try fedavg(rounds: rounds, move: { $0.adding(1.5, $1) }).distance(from: result.parameters) < 1e-5)

        result = try problem.run("fedavg:period=3,server=momentum,server-step=0.8,server-momentum=0.6", rounds: rounds)
        var m = problem.start
        var expected = try fedavg(
            rounds: rounds,
            move: { x, delta in
                m = delta.adding(0.6, m)
                return x.adding(0.8, m)
            })
        #expect(expected.distance(from: result.parameters) < 1e-5)

        result = try problem.run("fedavg:period=3,server=adam,server-step=0.2,epsilon=0.05", rounds: rounds)
        var v = problem.start.map { _ in 0.05 * 0.05 }
        m = problem.start
        expected = try fedavg(
            rounds: rounds,
            move: { x, delta in
                m = m.map { 0.9 * $0 }.adding(0.1, delta)
                v = v.map { 0.99 * $0 }.adding(0.01, delta.map { $0 * $0 })
                return x.adding(0.2, zip(m, v).map { $0 / ($1.squareRoot() + 0.05) })
            })
        #expect(expected.distance(from: result.parameters) < 1e-5)
    }

    @Test func `a client keeps what a biased codec has lost, also while it is not drawn`() throws {
        let result = try problem.run("fedavg:period=3,participants=0.5") {
            $0.exchange.codec = try CodecConfiguration(parsing: "top-k:k=1")
        }
        var residuals = problem.sizes.map { _ in problem.start }
        let expected = try fedavg(
            rounds: 6, share: 0.5,
            send: { n, delta in
                let v = delta.adding(1, residuals[n])
                let sent = v.map { abs($0) == v.map(abs).max() ? $0 : 0 }
                residuals[n] = v.adding(-1, sent)
                return sent
            })
        #expect(result.record.exchange?.errorFeedback == true && expected.distance(from: result.parameters) < 1e-5)
    }

    @Test func `a local epoch visits each row once, and its last minibatch is shorter`() throws {
        _ = try problem.run("fedavg:local-epochs=2", rounds: 2)
        let batches = Array(problem.batches.withLock { $0[3] }.dropLast(2))
        #expect(batches.map(\.count) == Array([[Int]](repeating: [2, 2, 2, 1], count: 4).joined()))
        for pass in 0..<4 { #expect(batches[4 * pass..<4 * pass + 4].joined().sorted() == problem.rows(of: 3)) }
    }

    @Test func `the momentum of clients starts from 0 in each round`() throws {
        let result = try problem.run("fedavg:local-epochs=2", rounds: 3) {
            ($0.batchSize, $0.stepRule.momentum) = (100, 0.5)
        }
        var x = problem.start
        for _ in 0..<3 {
            x = problem.sizes.indices.reduce(problem.start) { mean, n in
                let first = problem.gradient(of: problem.rows(of: n), at: x)
                let y = x.adding(-gamma, first)
                let second = problem.gradient(of: problem.rows(of: n), at: y).adding(0.5, first)
                return mean.adding(Double(problem.sizes[n]) / 24, y.adding(-gamma, second))
            }
        }
        #expect(x.distance(from: result.parameters) < 1e-5)
    }

    @Test func `with one full minibatch and all clients, fedavg is gradient descent`() throws {
        let found = try problem.run("fedavg:local-epochs=1") { $0.batchSize = 1_000 }
        let x = (0..<6).reduce(problem.start) { x, _ in x.adding(-gamma, problem.gradient(of: Array(0..<24), at: x)) }
        #expect(x.distance(from: found.parameters) < 1e-6)
    }

    @Test(arguments: 1...5) func `scaffold matches its iteration`(rounds: Int) throws {
        for (share, passes) in [(1.0, nil), (0.5, 1)] {
            let length = passes.map { "local-epochs=\($0)" } ?? "period=3"
            let result = try problem.run("scaffold:participants=\(share),\(length),server-step=0.9", rounds: rounds)
            let clients = Clients(problem)
            var x = problem.start
            var c = problem.start
            var own = problem.sizes.map { _ in problem.start }
            for round in 0..<rounds {
                let drawn = try drawn(share, round: round)
                let rows = Double(drawn.reduce(0) { $0 + problem.sizes[$1] })
                var (nextX, nextC) = (x, c)
                for n in drawn {
                    let count = steps(n, passes: passes)
                    let y = clients.train(n, from: x, steps: count) { _ in c.adding(-1, own[n]) }
                    let next = own[n].adding(-1, c).adding(1 / (Double(count) * gamma), x.adding(-1, y))
                    nextX = nextX.adding(0.9 * Double(problem.sizes[n]) / rows, y.adding(-1, x))
                    nextC = nextC.adding(Double(problem.sizes[n]) / 24, next.adding(-1, own[n]))
                    own[n] = next
                }
                (x, c) = (nextX, nextC)
            }
            #expect(x.distance(from: result.parameters) < 1e-5)
        }
    }

    @Test(arguments: [1, 0.5]) func `scaffold reaches the optimum where fedavg drifts`(share: Double) throws {
        func distance(_ name: String) throws -> Double {
            let result = try problem.run("\(name):local-epochs=10,participants=\(share)", rounds: 80) {
                $0.batchSize = 8
            }
            return problem.optimum().distance(from: result.parameters)
        }
        #expect(try distance("scaffold") < 1e-4 && distance("fedavg") > 0.05)
    }

    /// The default eta is (1 - mu) sqrt(K / N).
    static let serverSteps: [(settings: String, eta: Double, mu: Double)] = [
        ("server-step=0.8", 0.8, 0), ("server=sgd", 0.8660254, 0),
        ("server=momentum,server-momentum=0.6", 0.34641016, 0.6), ("server=momentum,server-step=0.5", 0.5, 0.9),
    ]

    @Test(arguments: 1...9, serverSteps) func `fedbuff matches its iteration, and reports its staleness`(
        rounds: Int, server: (settings: String, eta: Double, mu: Double)
    ) throws {
        let result = try problem.run("fedbuff:buffer=3,local-epochs=1,\(server.settings)", rounds: rounds) {
            $0.keepsUpdateLog = true
        }
        let clients = Clients(problem)
        var x = problem.start
        var buffer = [[Double]]()
        var t = 0
        var seconds = 0.0
        var rows = 0
        var (taus, velocity) = ([Int](), problem.start)
        // A client needs half a second for each row.
        var running = problem.sizes.map { (end: Double($0) / 2, read: 0, x: problem.start) }
        while t < rounds {
            let n = running.indices.min { (running[$0].end, $0) < (running[$1].end, $1) }!
            let delta = clients.train(n, from: running[n].x, steps: steps(n, passes: 1)).adding(-1, running[n].x)
            taus.append(t - running[n].read)
            buffer.append(delta.map { $0 / Double(1 + taus.last!).squareRoot() })
            if buffer.count == 3 {
                velocity = buffer.reduce(velocity.map { server.mu * $0 }) { $0.adding(1.0 / 3, $1) }
                x = x.adding(server.eta, velocity)
                buffer = []
                t = t + 1
            }
            (seconds, rows) = (running[n].end, rows + problem.sizes[n])
            running[n] = (seconds + Double(problem.sizes[n]) / 2, t, x)
        }
        let record = result.record
        #expect(x.distance(from: result.parameters) < 1e-5 && record.seconds == seconds && record.samples == rows)
        #expect(record.staleness.all.count == taus.count && record.staleness.all.max == UInt64(taus.max()!))
        #expect(abs(record.staleness.all.mean - Double(taus.reduce(0, +)) / Double(taus.count)) < 1e-9)
        let log = result.updateLog.sorted { ($0.writeVersion, $0.part) < ($1.writeVersion, $1.part) }
        #expect(log.map { Int($0.writeVersion - $0.readVersion) } == taus)
    }
}
