import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import Reporting
import SwitchModel
import TestSupport
import Testing
import Training

@testable import Experiments

/// Experiments without a command line.
@Suite struct ExperimentTests {
    private let scratch: Scratch
    private let problem: LinearProblem

    init() throws {
        scratch = try Scratch()
        let text = (0..<48).map { "\($0 % 3 == 0 ? 1 : -1) \(1 + $0 % 3):1 \(4 + $0 % 5):0.5\n" }.joined()
        let rows = try DatasetFile(scratch.file("rows", text)).load(team: WorkerTeam(placement: .unpinned(workers: 1)))
        problem = LinearProblem(objective: LinearObjective(), train: try rows.dataset.binary(positive: .conventional))
    }

    private func request(_ algorithm: String, seeds: [UInt64]) throws -> RunRequest {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        (options.epochs, options.batchSize) = (2, 4)
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 1))
        (options.clock.computeSeconds, options.clock.straggler) = (1e-3, .lognormal(sigma: 1, seed: 0))
        return RunRequest(problem: problem, workers: 3, options: options, seeds: seeds)
    }

    @Test func `default options get the pilot and its schedule, and a given step size does not`() throws {
        var usual = try request("dsgd", seeds: [1])
        let clock = usual.options.clock
        usual.options = TrainingOptions(usual.options.algorithm, for: problem, workers: 3)
        usual.options.clock = clock
        var given = usual
        given.options.stepSize = StepSize(0.5)
        let experiment = try Experiment([usual, given])
        try experiment.run()
        let records = experiment.records.compactMap(\.self)
        #expect(records.map { $0.pilot != nil } == [true, false] && records[0].settings.stepSize.hasSuffix("*linear"))
    }

    @Test func `a prepared run knows its length, ranks and identity`() throws {
        var local = try request("local-sgd:period=4", seeds: [1, 2])
        local.options.rounds = 7
        let runs = try Experiment([local, request("asgd:servers=2", seeds: [1])]).runs
        #expect(runs.map(\.options.epochs) == [7, 7, 2] && runs.map(\.ranks) == [3, 3, 5])
        #expect(Set(runs.map(\.identity)).count == 3 && Set(runs.map(\.identity.series)).count == 2)
        #expect(runs.allSatisfy { $0.memoryBytes > 0 })
    }

    @Test func `a program can take the defaults of the command`() throws {
        let (alone, other) = try (Algorithm(parsing: "asgd"), Algorithm(parsing: "dsgd"))
        #expect(TrainingOptions(alone, for: problem, workers: 4).batchSize == min(12, alone.facts.batchSize))
        let compared = TrainingOptions(alone, for: problem, workers: 8, compared: [other])
        #expect(compared.batchSize == 6 && compared.epochs == 5 && compared.limitsEvaluation)
    }

    @Test(arguments: [1, 3]) func `each seed gives the results of a single run`(mostAtOnce: Int) throws {
        let requests = try [request("asgd", seeds: [4, 9]), request("dsgd", seeds: [5])]
        let experiment = try Experiment(requests)
        experiment.mostAtOnce = mostAtOnce
        try experiment.run()
        let alone = try requests.flatMap { request in
            try request.seeds.map { seed in
                var options = request.options
                (options.seed, options.clock.straggler) = (seed, .lognormal(sigma: 1, seed: seed))
                return try TrainingRun(problem: problem, workers: 3, options: options).run().record.points
            }
        }
        #expect(experiment.records.map { $0?.points } == alone && alone[0] != alone[1])
        #expect(experiment.summaries.map(\.seeds) == [[4, 9], [5]])
    }

    @Test func `a stopped experiment is resumed with its tuned step sizes, and another one is refused`() throws {
        func experiment(_ algorithms: String...) throws -> Experiment {
            try Experiment(
                algorithms.map {
                    var request = try request($0, seeds: [1, 2])
                    request.tunesStepSize = true
                    return request
                })
        }
        let (path, stop) = (scratch["runs.json"], StopRequest())
        let whole = try experiment("dsgd", "asgd")
        let first = try experiment("dsgd")
        let second = try experiment("dsgd", "asgd")
        try whole.run()
        #expect(try first.resume(from: path) == 0)
        first.mostAtOnce = 1
        try first.run(savingTo: path, stop: stop) { _, _ in stop.request() }
        #expect(first.records[0]?.unfinished?.hasPrefix("the job was interrupted: 1 of 2 runs is missing") == true)
        #expect(try second.resume(from: path) == 1)
        var made = 0
        try second.run(savingTo: path) { _, _ in made += 1 }
        #expect(made == 3 && second.records.map { $0?.points } == whole.records.map { $0?.points })
        #expect(second.records.allSatisfy { $0?.unfinished == nil })
        #expect(second.table() == whole.table() && second.table().contains("step sizes tuned"))
        #expect(throws: InputError.self) { try experiment("dsgd").resume(from: path) }
    }

    @Test(.enabled(if: Affinity.processCPUCount > 1, "one CPU"), arguments: ["asgd", "hogwild"], [true, false])
    func `the first seed of several real workers probes the load for its tau`(algorithm: String, needsTau: Bool) throws
    {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.needsStaleness = needsTau
        let experiment = try Experiment(
            [1, 2].map { workers in
                var request = RunRequest(problem: problem, workers: workers, options: options, seeds: [4, 9])
                request.placement = .none
                return request
            })
        try experiment.run()
        #expect(experiment.records.map { $0?.loadOfOthers != nil } == [false, false, needsTau, false])
    }

    @Test func `a run that cannot work is refused before any starts`() throws {
        #expect(throws: InputError.self) { try Experiment([]) }
        #expect(throws: InputError.self) { try Experiment([request("dsgd", seeds: [])]) }
        #expect(throws: InputError.self) {
            try Experiment([request("dsgd", seeds: [1]), request("dsgd:topology=rnig", seeds: [1])])
        }
    }

    @Test func `memory limits the runs that are made side by side`() {
        func width(workers: Int = 4, free: Int? = nil, addresses: Int? = nil) -> Int {
            RunScheduler.width(64, bytes: 1 << 30, workers: workers, freeBytes: free, freeAddresses: addresses)
        }
        let widths: [Int] = [width(), width(free: 8 << 30), width(free: 1), width(addresses: 3 << 30)]
        #expect(widths == [64, 4, 1, 2])
        #expect(width(workers: 10_000) == 1)
    }
}
