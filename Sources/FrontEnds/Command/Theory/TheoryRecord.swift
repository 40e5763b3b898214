// Stores the results of `relaxed theory` for the tables and the JSON record. The main thread uses this code.

import CommandOptions
import Measurement
import Platform
import Preparation
import Reporting
import SwitchModel
import Theory
import Training

/// The constants of a problem, and what the theorems predict from them for each algorithm.
struct TheoryRecord: JSONRecord {
    /// One forecast for each algorithm; never empty.
    let forecasts: [RateForecast]
    /// The value of `--accuracy`.
    let givenAccuracy: Double?
    let data: any TrainingRows
    let cost: NetworkCost
    let workers: Int
    let batchSize: Int
    let epochs: Int
    /// The time that one worker takes for a minibatch.
    let computeSeconds: Double
    let computeWasMeasured: Bool
    /// The exchange times of the three implementations in section 2.1.2 of the book. Nil unless the user gave the sizes
    /// of the gradient and the model.
    var implementations: ImplementationCosts?

    /// The squared gradient norm to reach, called epsilon. The default is a hundredth of the squared norm at the
    /// initial point x_1. A default below `leastAccuracy` becomes 0, because x_1 is then already a stationary point.
    private var accuracy: Double {
        let hundredth = constants.places[0].gradientNormSquared / 100
        return givenAccuracy ?? (hundredth < Self.leastAccuracy ? 0 : hundredth)
    }

    /// The constants of all forecasts combined. Each forecast has only those that its theorem needs. They are measured
    /// at two `places`: first at x_1, and then at the end of a gradient descent.
    private var constants: ProblemConstants {
        var all = forecasts[0].problem
        all.batchSize = batchSize
        for other in forecasts.dropFirst().map(\.problem) {
            all.workers = max(all.workers, other.workers)
            for i in all.places.indices {
                all.places[i].spreadVariance = all.places[i].spreadVariance ?? other.places[i].spreadVariance
                for codec in other.places[i].codecs
                where !all.places[i].codecs.contains(where: { $0.codec == codec.codec }) {
                    all.places[i].codecs.append(codec)
                }
            }
        }
        return all
    }

    /// A row for each algorithm, and a second one if it also has a bound by its mean delay.
    private var tableRows: [Row] {
        let accuracy = accuracy
        let operations = data.problem.operationsPerRow
        return forecasts.flatMap { forecast in
            [Row(forecast, operations, accuracy: accuracy)]
                + (forecast.byMeanDelay.map { [Row($0, operations, accuracy: accuracy, byMeanDelay: true)] } ?? [])
        }
    }

    /// Smaller squared gradient norms are rounding errors.
    static let leastAccuracy = 1e-30

    /// What a theorem says about one algorithm.
    private struct Row: JSONRecord {
        let forecast: RateForecast
        /// Whether the bound uses sqrt(mean delay * largest delay) as its delay. The theorem itself uses the largest
        /// delay, which gives a looser bound.
        let byMeanDelay: Bool
        /// Infinite if the accuracy is 0.
        let iterationsToAccuracy: Double
        /// The cause of the bound's largest term.
        let dominantTerm: String
        private let operationsPerRow: Double

        init(_ forecast: RateForecast, _ operationsPerRow: Double, accuracy: Double, byMeanDelay: Bool = false) {
            self.forecast = forecast
            self.operationsPerRow = operationsPerRow
            self.byMeanDelay = byMeanDelay
            let (needed, dominant) = accuracy > 0 ? forecast.reaching(accuracy) : (.infinity, forecast.bound.dominant)
            iterationsToAccuracy = needed
            dominantTerm = dominant.rawValue
        }

        var name: String { forecast.algorithm.description + (byMeanDelay ? ", mean delay" : "") }
        /// The bound's terms by cause (`RateCause`).
        var terms: [String: Double] {
            Dictionary(uniqueKeysWithValues: forecast.bound.terms.map { ($0.cause.rawValue, $0.value) })
        }
        /// The number of row gradients in `iterationsToAccuracy`.
        var queriesToAccuracy: Double { iterationsToAccuracy * forecast.rowsPerIteration }
        /// The floating-point operations needed to compute `queriesToAccuracy` gradients. Section 1.1.3 of the book
        /// calls this the computation complexity.
        var operationsToAccuracy: Double { queriesToAccuracy * operationsPerRow }
        var secondsToAccuracy: Double? { forecast.secondsPerIteration.map { $0 * iterationsToAccuracy } }

        var json: JSONObject {
            [
                "algorithm": forecast.algorithm.description, "theorem": forecast.theorem.rawValue,
                "byMeanDelay": byMeanDelay, "letters": forecast.constants, "iterations": forecast.iterations,
                "stepSize": forecast.stepSize(.corrected), "stepSizeAsPrinted": forecast.stepSize(.asPrinted),
                "bound": forecast.bound.total, "terms": terms, "iterationsToAccuracy": iterationsToAccuracy,
                "dominantTerm": dominantTerm, "queriesToAccuracy": queriesToAccuracy,
                "operationsToAccuracy": operationsToAccuracy,
                "secondsPerIteration": forecast.secondsPerIteration, "secondsToAccuracy": secondsToAccuracy,
            ]
        }
    }

    var json: JSONObject {
        let fields: JSONObject = [
            "data": data.name, "rows": data.rowCount, "workers": workers, "batchSize": batchSize, "epochs": epochs,
            "latencySeconds": cost.latencySeconds, "secondsPerMegabyte": cost.secondsPerMegabyte,
            "computeSeconds": computeSeconds, "computeWasMeasured": computeWasMeasured, "accuracy": accuracy,
            "constants": constants, "algorithms": tableRows, "network": cost.links?.name,
            "links": cost.links?.lines, "operationsPerRow": data.problem.operationsPerRow,
        ]
        return fields.merging(implementations?.json ?? [:])
    }

    // MARK: Text

    /// The short output: the constants, and for each algorithm the step size and the theorem's bound on iterations and
    /// time.
    var outline: String {
        let constants = constants
        let accuracy = accuracy
        let start = constants.places[0]
        let constantTexts: [String] = [
            ("L", start.lipschitz), ("sigma^2", start.noiseVariance), ("varsigma^2", start.spreadVariance),
            ("f(x_1) - f*", constants.gap),
        ].compactMap { name, constant in constant.map { "\(name) \(Quantity.number($0.value))" } }
        let table = TextTable(
            tableRows,
            [
                .text("algorithm") { $0.name }, .text("theorem") { $0.forecast.theorem.rawValue },
                .number("step size") { Quantity.number($0.forecast.stepSize(.corrected)) },
                .number("iterations") {
                    accuracy > 0 ? Quantity.number($0.iterationsToAccuracy, digits: 3) : "-"
                },
                .number("time") { accuracy > 0 ? Self.seconds($0.secondsToAccuracy) : "-" },
                .text("limited by") { $0.dominantTerm },
            ])
        let head =
            "\(baseName(data.name)), \(workers) workers, "
            + "a minibatch of \(batchSize) rows takes \(Quantity.seconds(computeSeconds))"
        let goal =
            accuracy > 0
            ? "iterations: upper bound to reach a squared gradient norm of \(Quantity.number(accuracy, digits: 3)); "
                + "training usually needs far fewer"
            : timesText
        return (head + "\n" + constantTexts.joined(separator: "   ")).wrapped() + "\n\n"
            + table.rendered(width: Terminal.shortWidth) + (goal + "\n" + operationsText).wrapped() + "\n"
            + implementationsText
    }

    private var operationsText: String {
        let perRow = Quantity.plain(data.problem.operationsPerRow, digits: 4)
        let totals = tableRows.filter { accuracy > 0 && !$0.byMeanDelay }.map {
            "\($0.name) \(Quantity.number($0.operationsToAccuracy, digits: 3))"
        }
        return "floating-point operations: \(perRow) for one row's gradient"
            + (totals.isEmpty ? "" : "; in all, \(totals.joined(separator: ", "))")
    }

    private var implementationsText: String { implementations.map { "\n" + $0.text } ?? "" }

    /// The output of `--details`.
    var text: String {
        """
        \(constantsTable.rendered())\(notesOnConstants)

        \(stepsTable.rendered())
        \(timesText); a minibatch of \(batchSize) rows takes \
        \(Quantity.seconds(computeSeconds))\(computeWasMeasured ? ", measured on this machine" : "")
        \(operationsText)
        \(implementationsText)
        \(ordersTable.rendered())\(OrderRate.conditions.wrapped())

        """
    }

    /// The table of times, or a note on why there is none.
    private var timesText: String {
        accuracy > 0
            ? timesTable.rendered()
                + "epsilon, the squared gradient norm to reach, is \(Quantity.number(accuracy))"
            : "training starts at a stationary point; \(Options.tools.accuracy) sets the squared gradient norm to reach"
    }

    private var ordersTable: TextTable {
        TextTable(
            OrderRate.all,
            [
                .text("\(Options.run.order)") { $0.order }, .text("error after K epochs") { $0.error },
                .text("source") { $0.source },
            ])
    }

    private var notesOnConstants: String {
        let method =
            constants.lipschitzMethod == .hessian
            ? "L: largest eigenvalue of the Hessian, by power iteration"
            : "L: largest norm(f'(x) - f'(y)) / norm(x - y) along the descent, because there is no Hessian"
        return method
            + (constants.sampledRows.map { ", on \(Quantity.grouped($0)) random rows" } ?? "")
            + "; sigma^2: variance of the gradient of one row"
    }

    private var constantsTable: TextTable {
        let constants = constants
        var table = TextTable([
            .text("\(workers) workers"), .number("at x_1"), .number("+-"), .number("at the end"), .number("+-"),
        ])
        func add(_ name: String, _ value: (ProblemConstants.Place) -> EstimatedConstant?) {
            let found = constants.places.map(value)
            if found.allSatisfy({ $0 == nil }) { return }
            table.append(
                [name]
                    + found.flatMap { constant in
                        // With error feedback, a codec's variance is nil at a place where the error keeps growing.
                        guard let constant else { return ["grows", ""] }
                        return [Quantity.number(constant.value), Quantity.number(constant.standardError, digits: 2)]
                    })
        }
        add("L") { $0.lipschitz }
        add("sigma^2") { $0.noiseVariance }
        add("varsigma^2") { $0.spreadVariance }
        for codec in constants.places[0].codecs.map(\.codec) {
            func errors(_ place: ProblemConstants.Place) -> ProblemConstants.CodecErrors? {
                place.codecs.first { $0.codec == codec }
            }
            add("alpha, \(codec)") { errors($0)?.relativeError }
            add("sigma'^2, \(codec)") { errors($0)?.variance }
            add("sigma'^2, \(codec), fed back") { errors($0)?.varianceWithFeedback }
        }
        table.append(
            ["norm(f')^2"] + constants.places.flatMap { [Quantity.number($0.gradientNormSquared), ""] })
        table.append([
            "f(x_1) - f*", Quantity.number(constants.gap.value),
            Quantity.number(constants.gap.standardError, digits: 2),
            "", "",
        ])
        return table
    }

    private var stepsTable: TextTable {
        let allCauses = RateCause.allCases.map(\.rawValue)
        let causes = allCauses.filter { cause in tableRows.contains { $0.terms[cause] != nil } }
        return TextTable(
            tableRows,
            [
                .text("algorithm") { $0.name }, .text("theorem") { $0.forecast.theorem.rawValue },
                .number("T") { Quantity.count($0.forecast.iterations) },
                .number("gamma (book)") { Quantity.number($0.forecast.stepSize(.asPrinted)) },
                .number("gamma") { Quantity.number($0.forecast.stepSize(.corrected)) },
                .number("bound") { Quantity.number($0.forecast.bound.total, digits: 3) },
            ] + causes.map { cause in .number(cause) { $0.terms[cause].map { Quantity.number($0, digits: 3) } ?? "" } })
    }

    private var timesTable: TextTable {
        TextTable(
            tableRows,
            [
                .text("algorithm") { $0.name },
                .number("iterations", unit: "to epsilon") { Quantity.number($0.iterationsToAccuracy, digits: 3) },
                .text("limited by") { $0.dominantTerm },
                .number("queries") { Quantity.number($0.queriesToAccuracy, digits: 3) },
                .number("time/iteration") { Self.seconds($0.forecast.secondsPerIteration) },
                .number("total time") { Self.seconds($0.secondsToAccuracy) },
            ])
    }

    private static func seconds(_ value: Double?) -> String { value.map { Quantity.seconds($0) } ?? "-" }
}
