import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// slow-momentum and diloco: an outer step follows each average of local-sgd.
@Suite struct OuterStepTests: GossipTests {
    /// Takes local steps on each worker from x_0, with an outer step after every H of them. `outer` gets the last
    /// starting point and the mean, and returns the next starting point.
    private func iterate(_ n: Int, period: Int, _ outer: (_ start: [Double], _ mean: [Double]) -> [Double]) throws
        -> Models
    {
        let g = try RowGradients(n)
        var x = g.start
        var start = x[0]
        for t in 1...Self.steps {
            x = sum(x, -Self.gamma, g(x))
            if t.isMultiple(of: period) {
                start = outer(start, mean(x))
                x = Models(repeating: start, count: n)
            }
        }
        return x
    }

    @Test(arguments: 2...9) func `slow-momentum matches its iteration`(n: Int) throws {
        for (period, alpha, beta) in [(1, 1.0, 0.5), (4, 0.7, 0.6)] {
            let (_, models) = try run("slow-momentum:period=\(period),alpha=\(alpha),beta=\(beta)", workers: n)
            var u = [Double](repeating: 0, count: 4)
            let expected = try iterate(n, period: period) { start, mean in
                u = u.indices.map { beta * u[$0] + (start[$0] - mean[$0]) / Self.gamma }
                return u.indices.map { start[$0] - alpha * Self.gamma * u[$0] }
            }
            expect(models, expected, "N = \(n), period \(period)")
        }
    }

    @Test(arguments: 2...9) func `diloco matches its iteration`(n: Int) throws {
        for (period, step, momentum) in [(1, 0.5, 0.3), (4, 0.7, 0.6)] {
            let (_, models) = try run("diloco:period=\(period),step=\(step),momentum=\(momentum)", workers: n)
            var v = [Double](repeating: 0, count: 4)
            let expected = try iterate(n, period: period) { start, mean in
                let delta = zip(start, mean).map { $0 - $1 }
                v = zip(v, delta).map { momentum * $0 + $1 }
                return v.indices.map { start[$0] - step * (delta[$0] + momentum * v[$0]) }
            }
            expect(models, expected, "N = \(n), period \(period)")
        }
    }

    @Test(arguments: [1, 3, 8], ["slow-momentum:beta=0", "diloco:step=1,momentum=0"])
    func `without outer momentum they equal local-sgd bit for bit`(period: Int, name: String) throws {
        for workers in [2, 5] {
            func models(_ name: String) throws -> (result: TrainingResult, models: [[Float]]) {
                try run("\(name)period=\(period)", workers: workers) { $0.stepRule.momentum = 0.4 }
            }
            let (found, expected) = (try models(name + ","), try models("local-sgd:"))
            #expect(found.models == expected.models && found.result.parameters == expected.result.parameters)
            #expect(found.result.record.seconds == expected.result.record.seconds)
        }
    }

    @Test func `invalid settings of the outer step are refused`() throws {
        for name in ["slow-momentum:beta=1", "slow-momentum:alpha=0", "diloco:momentum=-1", "diloco:step=x"] {
            #expect(throws: InputError.self, "\(name)") { try run(name, workers: 2, steps: 1) }
        }
    }
}
