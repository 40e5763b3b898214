// `relaxed theory` prints the constants of a problem, and the step sizes, iterations and times that the book's theorems
// give for that problem. This fills in Tables 1.1 and 1.2 of the book with numbers. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Datasets
import Measurement
import Messaging
import Objectives
import Planning
import Platform
import Preparation
import Reporting
import SwitchModel
import Theory
import Training

struct TheoryCommand: VerbCommand {
    static let verb = Verb.theory
    static let configuration = described(
        "Measure the constants of a problem, and apply the book's convergence theorems.", usage: "[DATA] [OPTIONS]",
        more: """
            L is the Lipschitz constant of the gradient, sigma^2 the variance of the rows' gradients, and varsigma^2 the \
            variance between the workers' gradients. It measures them at the start and at the end of a gradient descent, and uses the \
            larger value. The iterations are an upper bound: training usually needs far fewer.
            """)

    @Argument(help: .init("Data in any format that `relaxed train` reads. Default: flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        // With the sizes of the gradient and the model, the command compares the implementations of section 2.1.2.
        let defaultAlgorithms =
            given.vectorSizes == nil
            ? "gd,sgd,gradient-aggregation,csgd,ec-sgd,asgd,dsgd"
            : Implementation.allCases.map(\.rawValue).joined(separator: ",")
        let algorithms = try Algorithm.list(parsing: given.algorithm ?? defaultAlgorithms)
        try check(algorithms)
        let workers = try given.workerCount(in: 1...4_096) ?? WorkerCount.usual
        let epochs = given.epochs ?? 5
        let seed = given.seed ?? 1
        let plan = try DataPlan(given, path: data)
        if let partition = plan.partition, partition.hasUnequalSizes { throw DataPlan.lacksTheorem(for: partition) }
        let output = try OutputPlan(given, inputs: plan.inputs)
        let figure = try given.file(ofFigure: "descent").map { path throws(InputError) in try FigureFile(path) }
        let cost = try given.networkCost().placingServers(after: workers)
        let keepsModelOnServer = algorithms.contains { $0.facts.evaluates == .window }
        output.note(cost.notes(workers: workers, servers: keepsModelOnServer ? 1 : 0))
        let straggler = try given.stragglers(workers: workers, seed: seed)
        let environment = console.environment(seed: seed)
        let (rows, team) = try plan.readProblem(output)
        // One asynchronous worker is SGD, which takes one row in each step.
        let isSGD = workers == 1 && algorithms.contains { $0.facts.evaluates.countsUpdates }
        let batchSize = try rows.batchSize(given.batchSize ?? (isSGD ? 1 : nil), workers: workers)
        let problem = rows.problem
        try given.checkNetwork(scale: IterationCost.largestScale(parameters: problem.parameterCount))
        let survey = try ProblemSurvey(problem, team: team, seed: seed)
        try figure?.write(Figure(DescentProfile(survey)))
        let computeSeconds = try given.compute ?? survey.computeSeconds(batchSize: batchSize)

        var forecasts = try algorithms.map { algorithm throws(InputError) in
            var options = TrainingOptions(algorithm)
            options.epochs = epochs
            options.batchSize = batchSize
            options.seed = seed
            options.order = .shuffled
            options.partition = plan.partition
            options.exchange = try given.exchangeOptions().applying(to: algorithm, among: algorithms)
            if algorithm.facts.options.contains(.clock) { options.clock.kind = .virtual(cost) }
            options.clock.computeSeconds = computeSeconds
            options.clock.straggler = straggler
            try options.check()
            return try survey.forecast(options, workers: workers)
        }
        let implementations = given.vectorSizes.map { ImplementationCosts($0, workers: workers, over: cost) }
        // The vector sizes exclude --algorithm, so there is one forecast per implementation, in the same order.
        for (index, line) in (implementations?.lines ?? []).enumerated() {
            forecasts[index].secondsPerIteration = computeSeconds + line.seconds
        }
        let record = TheoryRecord(
            forecasts: forecasts, givenAccuracy: given.accuracy, data: rows, cost: cost, workers: workers,
            batchSize: batchSize, epochs: epochs, computeSeconds: computeSeconds,
            computeWasMeasured: given.compute == nil, implementations: implementations)
        output.show(output.isDetailed ? record.text : record.outline)
        try output.writeJSON(record, environment)
    }

    /// Throws if an algorithm has no theorem, or if an option does not suit the algorithms.
    private func check(_ algorithms: [Algorithm]) throws(InputError) {
        if let accuracy = given.accuracy, accuracy < TheoryRecord.leastAccuracy {
            throw InputError(
                at: "\(Options.tools.accuracy)", found: "\(accuracy)",
                expected: "at least \(TheoryRecord.leastAccuracy)")
        }
        if let other = algorithms.first(where: { $0.facts.theorem == nil }) {
            throw InputError(
                at: "\(Options.run.algorithm)", found: "\(other), for which the book has no theorem",
                expected: Algorithm.builtIn.map { $0.facts }.filter { $0.theorem != nil }.map(\.name).listed("or"))
        }
        if given.partition != nil, !algorithms.contains(where: { $0.facts.theorem == .decentralization }) {
            throw InputError(
                at: "\(Options.run.partition)", found: algorithms.map(\.name).listed("and"),
                expected: "an algorithm whose theorem has varsigma, such as dsgd")
        }
        let exchangeSettings = given.settings.intersection(Options.exchange.options.map(\.facts.setting))
        try SettingUse.check(algorithms, exchangeSettings, clock: .virtual)
    }
}
