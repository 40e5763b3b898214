import Measurement
import Testing

@testable import Reporting

@Suite struct ModelCheckTests {
    private func section(realStep: String) throws -> String {
        var (modelled, real) = (record(seconds: 2), record(seconds: 3))
        modelled.identity = RunIdentity(values: [
            "version": "2", "clock": "virtual", "step-size": "auto", "tune": "step-size",
        ])
        real.identity = RunIdentity(values: ["version": "2", "clock": "mpi", "step-size": realStep])
        real.settings.stepSize = realStep
        return ModelCheck.section(for: try figures([modelled, real]).groups)
    }

    @Test func `a tuned simulation is compared with the real run of its step size`() throws {
        #expect(try section(realStep: "0.5").contains("\"measured / modelled\">1.5"))
    }

    @Test func `the page says why runs cannot be compared`() throws {
        let text = try section(realStep: "0.25")
        #expect(text.contains("also differ in: step-size.") && !text.contains("<table"))
    }

    @Test(arguments: ["direct", "ring-allreduce"]) func `runs are paired by the collective that ran`(real: String)
        throws
    {
        let runs = [("virtual", "ring-allreduce"), ("mpi", real)].map { clock, collective in
            var run = record(seconds: 2)
            run.identity = RunIdentity(values: ["version": "2", "clock": clock])
            run.exchange = RunRecord.Exchange(
                collective: collective, codec: nil, errorFeedback: false, momentum: 0, nesterov: false, weightDecay: 0,
                clipNorm: nil, warmUpEpochs: 0, clock: clock, latencySeconds: nil, secondsPerMegabyte: nil, ports: nil,
                straggler: nil, computeSeconds: nil, computeWasMeasured: false)
            return run
        }
        let text = ModelCheck.section(for: try figures(runs).groups)
        #expect(text.contains(real == "direct" ? "also differ in: collective." : "<table"))
    }
}
