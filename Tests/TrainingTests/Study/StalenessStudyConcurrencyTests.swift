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
            $0.attached.gradientProbe = probe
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
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = 1
        options.order = .shuffled
        options.needsStaleness = true
        options.staleness = .off
        // The study drops an error of 0 if its threads never overlap. The probe itself has one for any timing.
        let probe = try GradientProbe(for: RunPlan(problem: problem, workers: 3, options: options))
        options.attached.gradientProbe = probe
        _ = try trainingRun(problem, workers: 3, options).run()
        // A worker of asgd that is ahead would visit its rows again, but only after it has written them.
        #expect(try #require(probe.gradientError).value == 0)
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
        options.attached.controlModels = .oneForEachWorker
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
        let study = try RunExplainer(problem, workers: 2, options, team: team(2), ranks: nil, stop: StopRequest())
        var record = run
        var scope = StudyScope()
        scope.measuresControls = true
        study.explain(&record, scope)
        #expect(record.controls?.runSeconds == 2 / run.updatesPerSecond)
        #expect(record.staleness == run.staleness && record.points == run.points)

        var controls = try #require(record.controls)
        let plan = RunPlan(problem: problem, workers: 2, options: options)
        let remedies = try #require(RunParts.resolve(problem, workers: 2, options).sharingOneModel).remedies(
            for: plan)
        try SpeedControls(
            passes: StudyPasses(team: team(2), ranks: nil, stop: StopRequest()), run: plan, stepSize: options.stepSize,
            record: run, remedies: remedies, mostSeconds: .infinity
        ).addTrials(to: &controls)
        let remedy = try #require(controls.remedy)
        #expect(remedy.algorithm == "hogwild:layout=\(layout)" && remedy.gains?.count == 3)
        #expect(try #require(remedy.loss) < run.points[0].loss)
    }

    /// The study times its passes, and would take the time of a fit for that of training.
    @Test(arguments: ["hogwild", "asgd"]) func `a record has a fitted law, and a pass has none`(algorithm: String)
        throws
    {
        let problem = try PlainLinearModel(.logistic).problem
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.needsStaleness = true
        let ranks = try TrainingRun.rankCount(problem: problem, workers: 2, options: options)
        let passes = try StudyPasses(team: team(2), ranks: ranks.map(team), stop: StopRequest())
        let ofPass = try passes.make(RunPlan(problem: problem, workers: 2, options: options)).result.staleness
        let ofRecord = try trainingRun(problem, workers: 2, options).run().record.staleness
        #expect(ofPass.countsTau && ofPass.fit == nil)
        #expect(ofRecord.countsTau && ofRecord.fit != nil)
    }

    @Test(arguments: ["hogwild", "hogwild:atomic=yes", "asgd"], [1, 3])
    func `staleness costs threads nothing on rows that share no feature`(algorithm: String, batchSize: Int) throws {
        let problem = LinearProblem(objective: LinearObjective(intercept: false), train: try disjointRows(576))
        let repeats = try studiedRepeats(problem, algorithm, workers: 3, count: 3) { $0.batchSize = batchSize }
        #expect(repeats.count == 3)
        for repeated in repeats {
            let (stale, twin) = (try #require(repeated.stale.loss), try #require(repeated.twin?.loss))
            #expect(stale < 0.69 && abs(stale - twin) < 1e-6)
        }
    }

    @Test(arguments: ["hogwild", "asgd"]) func `every built-in model has twins on threads`(algorithm: String) throws {
        for problem in try builtInProblems() {
            let repeats = try studiedRepeats(problem, algorithm, workers: 2) { $0.stepSize = StepSize(0.01) }
            let ratio = try #require(repeats.cost?.ratio.value, "\(problem.summary.objective)")
            #expect(repeats.count == 2 && (0.5...2).contains(ratio))
        }
    }
}
