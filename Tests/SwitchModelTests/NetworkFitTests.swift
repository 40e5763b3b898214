import SwitchModel
import Testing

@Suite struct NetworkFitTests {
    @Test(arguments: [Pattern.ringAllReduce, .parameterServer, .treeAllReduce])
    func `times of the model give back its constants`(pattern: Pattern) throws {
        let cost = try NetworkCost(latencySeconds: 3e-5, secondsPerMegabyte: 0.02)
        let samples = try [1e-5, 1e-3, 0.1, 4].map { megabytes in
            let seconds = pattern.closedForm(workers: 6, megabytes: megabytes, over: cost).seconds
            return try #require(
                NetworkFit.Sample(
                    seconds: seconds, pattern: pattern, workers: 6, megabytes: megabytes, ports: .occupied))
        }
        let fit = try #require(NetworkFit(samples))
        #expect(abs(fit.latencySeconds / 3e-5 - 1) < 1e-9 && abs(fit.secondsPerMegabyte / 0.02 - 1) < 1e-9)
        #expect(fit.relativeResidual < 1e-9)
        #expect(NetworkFit(Array(samples.prefix(1))) == nil && NetworkFit([samples[0], samples[0]]) == nil)
    }

    @Test func `a closed form that is not linear is not fitted`() {
        func sample(_ ports: PortSemantics) -> NetworkFit.Sample? {
            NetworkFit.Sample(seconds: 1, pattern: .treeAllReduce, workers: 5, megabytes: 1, ports: ports)
        }
        #expect(sample(.occupied) != nil && sample(.pipelined) == nil)
    }

    @Test func `the residual is the relative error that is left`() throws {
        let samples = [(1.0, 1.0), (1.1, 1.0), (0.9, 1.0), (2.0, 2.0)].map {
            NetworkFit.Sample(seconds: $0.0, latencies: 1, megabytes: $0.1)
        }
        let fit = try #require(NetworkFit(samples))
        #expect(fit.relativeResidual > 0.05 && fit.relativeResidual < 0.1)
    }

    @Test func `the residual is the root of the mean squared relative error`() throws {
        // Latency and transfer time each have two samples, 1 s and 2 s. The best fit is 1.2 s: its relative errors are
        // 0.2 and -0.4, so the sum of squares is 0.2 for each constant.
        let samples = [(1.0, 1.0, 0.0), (2, 1, 0), (1, 0, 1), (2, 0, 1)].map {
            NetworkFit.Sample(seconds: $0.0, latencies: $0.1, megabytes: $0.2)
        }
        let fit = try #require(NetworkFit(samples))
        #expect(abs(fit.latencySeconds - 1.2) < 1e-12 && abs(fit.secondsPerMegabyte - 1.2) < 1e-12)
        #expect(abs(fit.relativeResidual - (0.4 / 4).squareRoot()) < 1e-12)
    }
}
