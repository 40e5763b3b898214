import Compression
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// diloco with fragments and a delay.
@Suite struct FragmentsTests: GossipTests {
    @Test(arguments: [(2, 0, 0.0), (2, 1, 0.5), (4, 5, 0.25), (1, 3, 0.5), (2, 1, 1)])
    func `fragments match their iteration on workers of unequal size`(count: Int, delay: Int, alpha: Double) throws {
        let problem = ClientsProblem(width: 5)
        for rounds in 1...3 {
            let name = "diloco:period=6,step=0.7,momentum=0.6,fragments=\(count),delay=\(delay),mix=\(alpha)"
            let result = try problem.run(name, rounds: rounds)
            let batches = problem.batches.withLock { $0 }
            func mean(_ x: Models) -> [Double] {
                x.indices.reduce(problem.start) { $0.adding(Double(problem.sizes[$1]) / 24, x[$1]) }
            }
            var x = problem.sizes.map { _ in problem.start }
            var outer = problem.start
            var v = problem.start
            var delta = problem.start
            for t in 1...6 * rounds {
                x = x.indices.map { x[$0].adding(-0.1, problem.gradient(of: batches[$0][t - 1], at: x[$0])) }
                for p in 0..<count {
                    let first = 6 * (p + 1) / count
                    for i in 5 * p / count..<5 * (p + 1) / count {
                        if t >= first && (t - first) % 6 == 0 { delta[i] = outer[i] - mean(x)[i] }
                        guard t - delay >= first && (t - delay - first) % 6 == 0 else { continue }
                        v[i] = 0.6 * v[i] + delta[i]
                        outer[i] -= 0.7 * (delta[i] + 0.6 * v[i])
                        for n in x.indices { x[n][i] = alpha * x[n][i] + (1 - alpha) * outer[i] }
                    }
                }
            }
            #expect(mean(x).distance(from: result.parameters) < 1e-5)
        }
    }

    @Test(arguments: ["", "sign", "quantize", "median"])
    func `one fragment without a delay has the bits of diloco`(reducer: String) throws {
        func result(_ settings: String) throws -> (result: TrainingResult, models: [[Float]]) {
            let codec = try? CodecConfiguration(parsing: reducer)
            return try run("diloco:period=4" + settings, workers: 5, steps: 14) {
                ($0.exchange.codec, $0.evaluationsPerEpoch) = (codec, 1)
                $0.exchange.aggregate = reducer == "median" ? .median : nil
            }
        }
        let (found, expected) = (try result(",fragments=1,delay=0"), try result(""))
        #expect(found.models == expected.models && found.result.parameters == expected.result.parameters)
        #expect(found.result.record.points == expected.result.record.points)
        #expect(found.result.record.staleness.all.mean == expected.result.record.staleness.all.mean)
    }

    /// With a period of 4, the first of two fragments is merged after steps 2 and 6, and the second after step 4. So
    /// steps 0 to 7 miss 0, 1, 2, 3, 2, 3, 2 and 3 steps of each other worker.
    @Test func `tau counts from the oldest fragment`() throws {
        let all = try run("diloco:period=4,fragments=2", workers: 3, steps: 8).result.record.staleness.all
        #expect(all.histogram == [[0, 3], [2, 3], [4, 9], [6, 9]])
    }

    /// Two workers need two messages for an average, of 0.5 s each. A step takes 0.25 s, and a period has 8. Nothing
    /// hides the last of the three exchanges.
    @Test(arguments: [(0, 9.0), (1, 8.5), (4, 7.0), (7, 7.0)])
    func `steps hide the time of an exchange`(delay: Int, seconds: Double) throws {
        let network = try NetworkCost(latencySeconds: 0.5, secondsPerMegabyte: 0)
        let (result, _) = try run("diloco:period=8,delay=\(delay)", workers: 2, steps: 24) {
            ($0.clock.kind, $0.clock.computeSeconds) = (.virtual(network), 0.25)
            $0.exchange.collective = "ring-allreduce"
        }
        #expect(abs(result.record.seconds - seconds) < 1e-9)
    }

    @Test func `each fragment has a codec or a rule of its own`() throws {
        func streamed(_ change: (inout TrainingOptions) throws -> Void) throws -> TrainingResult {
            try ClientsProblem(width: 5).run("diloco:period=4,fragments=2,delay=1", change)
        }
        let coded = try streamed { $0.exchange.codec = try CodecConfiguration(parsing: "identity") }
        let ruled = try streamed { $0.exchange.aggregate = .mean }
        #expect(coded.parameters.map(Double.init).distance(from: ruled.parameters) < 1e-5)
        // Each of 4 workers sends and receives 20 bytes in 6 periods. The last step sends the first fragment once more.
        #expect(ruled.record.points.last?.bytesSent == 8 * (6 * 20 + 8))
    }

    @Test(arguments: [
        "fragments=0", "fragments=5", "period=2,fragments=3", "delay=9", "delay=8,mix=0", "delay=-1", "mix=1.1",
        "mix=nan",
    ])
    func `settings that cannot work are refused`(settings: String) {
        #expect(throws: InputError.self) { try run("diloco:\(settings)", workers: 2, steps: 1) }
    }
}
