import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// The passes of the study on real threads.
@Suite struct StalenessStudyConcurrencyTests {
    @Test(arguments: PlainLinearModel.Kind.allCases, [1, 2])
    func `asgd has the gradient error of a plain loop over its own log`(kind: PlainLinearModel.Kind, batchSize: Int)
        throws
    {
        let model = try PlainLinearModel(kind, rows: 240, l2: 0)
        var probe: GradientProbe?
        let result = try model.run("asgd", workers: 3, batchSize: batchSize) {
            probe = try GradientProbe(for: RunPlan(problem: model.problem, workers: 3, options: $0))
            $0.gradientProbe = probe
            $0.keepsUpdateLog = true
        }
        let samplers = try model.samplers(workers: 3, batchSize: batchSize)
        let updates = result.updateLog.sorted { $0.writeVersion < $1.writeVersion }.map { entry in
            samplers[entry.worker].advance()
            return (rows: samplers[entry.worker].chosen, read: Int(entry.readVersion))
        }
        let expected = model.gradientError(of: updates) { probe?.isSampled(UInt64($0)) == true }
        #expect(abs(try #require(probe?.gradientError).value - expected) < 1e-4)
    }

    @Test(arguments: ["hogwild", "asgd"])
    func `threads on rows that share nothing have no gradient error`(algorithm: String) throws {
        let problem = LinearProblem(objective: LinearObjective(intercept: false), train: try disjointRows(600))
        // A worker of asgd that is ahead would visit its rows again, but only after it has written them.
        #expect(try studiedError(problem, algorithm, workers: 3)?.value == 0)
    }

    @Test(arguments: [false, true]) func `in the control, each worker changes only a model of its own`(isNetwork: Bool)
        throws
    {
        let problem: any MinibatchProblem =
            isNetwork
            ? try DenseProblem(
                network: MultilayerPerceptron(inputs: 3, hidden: [4], outputs: 3, loss: .softmax), train: denseRows(24))
            : try PlainLinearModel(.logistic).problem
        var options = TrainingOptions(Algorithm(Hogwild.self, settings: "layout=shared"))
        options.order = .shuffled
        options.controlModels = .oneForEachWorker
        let run = try trainingRun(problem, workers: 3, options)
        let result = try run.run()
        let models = (run.runner as! InPlaceRunner).run.privateModels.map(\.values)
        #expect(result.parameters == problem.initialParameters(seed: 1))
        #expect(Set(models + [result.parameters]).count == 4)
    }

    @Test(.enabled(if: Affinity.processCPUCount > 1), arguments: [(true, "frequent"), (false, "per-core")])
    func `the controls leave the run's results alone, and the remedy suits the rows`(isSparse: Bool, layout: String)
        throws
    {
        let problem: any MinibatchProblem =
            isSparse
            ? LinearProblem(objective: LinearObjective(), train: try skewedRows(400))
            : try PlainLinearModel(.denseSoftmax, rows: 200).problem
        var options = TrainingOptions(.hogwild)
        options.needsStaleness = true
        options.order = .shuffled
        var run = try trainingRun(problem, workers: 2, options).run().record
        // Claim a very long run, so that no pass of the study reaches its time limit, however busy the machine is.
        run.seconds = 1e6
        let study = try StalenessStudy(problem, workers: 2, options, team: team(2), ranks: nil, stop: StopRequest())
        var record = run
        study.explain(&record)
        #expect(record.controls?.runSeconds == 2 / run.updatesPerSecond)
        #expect(record.staleness == run.staleness && record.points == run.points)

        let remedy = try #require(study.remedy(for: RunPlan(problem: problem, workers: 2, options: options), run))
        #expect(remedy.algorithm == "hogwild:layout=\(layout)")
        #expect(try #require(remedy.loss) < run.points[0].loss)
    }
}
