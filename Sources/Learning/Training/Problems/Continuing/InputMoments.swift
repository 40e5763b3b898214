// Summarises how firmly some rows determine the weights of a linear model on dense rows.

internal import DataRows
internal import FoundationEssentials
package import Losses
package import Platform

/// The curvature of the summed loss of some rows.
///
/// For each output, a row has the weight c, the second derivative of its loss. If the output's weights change by dw and
/// its bias by db, the loss grows by about
///
///     (total (db + means . dw)^2 + dw . S dw) / 2,
///
/// where S is the inputs' scatter matrix around their means. For the squared loss that is exact. A model with many
/// inputs keeps only the diagonal of S, as if they were uncorrelated.
package struct InputMoments: Sendable, Equatable {
    /// The key in the metadata of a model's file.
    package static let key = "curvature"
    /// Larger models get no moments, which take at least two numbers in the metadata for each weight.
    private static let mostParameters = 100_000
    /// The limit on the entries of the matrices S of all outputs together. Beyond it, only their diagonals are kept.
    private static let mostEntries = 16_384
    /// The multiplications that may be spent on measuring. Beyond that, a sample of at least 2,000 rows is used.
    private static let mostProducts = 50_000_000

    /// The moments for one output of the model.
    struct Output: Codable, Sendable, Equatable {
        /// The sum of c over the rows.
        var total: Double
        /// The mean of each input, weighted by c.
        var means: [Double]
        /// S row by row, or its diagonal.
        var scatter: [Double]

        /// The inputs k for which row j of S has an entry, and the index of the first such entry in `scatter`.
        @inline(__always) func scatterRow(_ j: Int) -> (inputs: Range<Int>, start: Int) {
            let isDiagonal = scatter.count == means.count
            return isDiagonal ? (j..<j + 1, j) : (means.indices, j * means.count)
        }

        /// Adds rows of this `weight`, all at one `point` (Chan, Golub and LeVeque 1979). The point is overwritten with
        /// its difference d from the old means. S grows by d d^T total weight / (total + weight).
        fileprivate mutating func add(_ weight: Double, at point: inout [Double]) {
            guard weight > 0 else { return }
            let share = weight / (total + weight)
            for j in means.indices {
                point[j] -= means[j]
                means[j] += share * point[j]
            }
            for j in means.indices {
                let (inputs, start) = scatterRow(j)
                let factor = total * share * point[j]
                for k in inputs { scatter[start + k - inputs.lowerBound] += factor * point[k] }
            }
            total += weight
        }

        /// Multiplies the row and the column of an input in S by `factor`.
        fileprivate mutating func scale(_ input: Int, by factor: Double) {
            let (inputs, start) = scatterRow(input)
            for k in inputs {
                scatter[start + k - inputs.lowerBound] *= factor
                let other = scatterRow(k)
                scatter[other.start + input - other.inputs.lowerBound] *= factor
            }
        }
    }

    private(set) var outputs: [Output]

    /// The entries of S that each output keeps: the whole matrix if all of them fit, otherwise its diagonal.
    private static func scatterCount(inputs: Int, outputs: Int) -> Int {
        inputs * inputs * outputs <= mostEntries ? inputs * inputs : inputs
    }

    /// The moments of the rows of `problem` at these `parameters`, as if there were `rowCount` such rows. Nil unless
    /// the model is linear.
    package init?(of problem: DenseProblem, at parameters: [Float], rowCount: Int) throws(InputError) {
        guard let rows = problem.capabilities.linearRows, parameters.count <= Self.mostParameters else { return nil }
        let entries = Self.scatterCount(inputs: rows.features, outputs: rows.outputs)
        let sampledRows = min(rows.count, max(2_000, Self.mostProducts / max(1, entries * rows.outputs)))
        let reader = try RowReader(rows)
        var point = [Double](repeating: 0, count: rows.features)
        let empty = Output(total: 0, means: point, scatter: Array(repeating: 0, count: entries))
        outputs = Array(repeating: empty, count: rows.outputs)
        for index in (0..<sampledRows).lazy.map({ $0 * rows.count / sampledRows }) {
            let row = reader.load(index)
            guard reader.differentiate(index, row, at: parameters.span) else { return nil }
            for k in outputs.indices {
                for j in point.indices { point[j] = row.value(j) }
                let weight = reader.curvature(row: index, output: k) * Double(rowCount) / Double(sampledRows)
                outputs[k].add(weight, at: &point)
            }
        }
    }

    /// The moments of these rows and of `other` rows together.
    package func adding(_ other: InputMoments) -> InputMoments {
        var sum = self
        for (k, theirs) in other.outputs.enumerated() {
            var means = theirs.means
            sum.outputs[k].add(theirs.total, at: &means)
            sum.outputs[k].scatter = zip(sum.outputs[k].scatter, theirs.scatter).map(+)
        }
        return sum
    }

    /// Adapts the moments to a new scale of an input, where old value = `shift` + `stretch` * new value.
    package mutating func rescale(_ input: Int, shift: Double, stretch: Double) {
        for k in outputs.indices {
            outputs[k].means[input] = (outputs[k].means[input] - shift) / stretch
            outputs[k].scale(input, by: 1 / stretch)
        }
    }

    /// The moments of a model that has grown to `count` inputs. `places` has the new index of each old input. The new
    /// inputs were 0 in all rows.
    package func grown(to count: Int, places: [Int]) -> InputMoments {
        var grown = self
        let entries = Self.scatterCount(inputs: count, outputs: outputs.count)
        grown.outputs = outputs.map { old in
            var new = Output(
                total: old.total, means: Array(repeating: 0, count: count),
                scatter: Array(repeating: 0, count: entries))
            for (j, place) in places.enumerated() {
                new.means[place] = old.means[j]
                let from = old.scatterRow(j)
                let to = new.scatterRow(place)
                for (entry, k) in zip(from.start..., from.inputs) where to.inputs.contains(places[k]) {
                    new.scatter[to.start + places[k] - to.inputs.lowerBound] = old.scatter[entry]
                }
            }
            return new
        }
        return grown
    }

    /// The mean over the outputs, with only the diagonal of S; nil if the rows gave no curvature.
    package var withoutCorrelations: FeatureCurvature? {
        func mean(_ term: (Output) -> Double) -> Double { outputs.reduce(0) { $0 + term($1) } / Double(outputs.count) }
        let inputs = outputs[0].means.indices
        // The sum of c x^2 is the scatter around the mean, plus total mean^2.
        let squares = inputs.map { j in
            mean { output in
                let (columns, start) = output.scatterRow(j)
                return output.scatter[start + j - columns.lowerBound] + output.total * output.means[j] * output.means[j]
            }
        }
        let curvature = FeatureCurvature(
            total: mean(\.total), features: inputs.map { UInt32($0) },
            sums: inputs.map { j in Float(mean { $0.total * $0.means[j] }) }, squares: squares.map { Float($0) })
        return curvature.isValid(featureCount: inputs.count) ? curvature : nil
    }

    /// The mean of an input, as the first output weights the rows.
    package func mean(of input: Int) -> Double { outputs[0].means[input] }

    /// Treats an input as if it had been 0 in all rows.
    package mutating func clear(_ input: Int) {
        for k in outputs.indices {
            outputs[k].means[input] = 0
            outputs[k].scale(input, by: 0)
        }
    }

    // MARK: In a model's file

    /// Nil if `json` is nil or damaged, or does not fit the model.
    package init?(json: String?, inputs: Int, outputs count: Int) {
        guard let json, let decoded = try? JSONDecoder().decode([Output].self, from: Data(json.utf8)) else {
            return nil
        }
        let sanityLimit = 1e30
        let fits = decoded.allSatisfy { output in
            output.means.count == inputs && output.scatter.count == Self.scatterCount(inputs: inputs, outputs: count)
                && (0..<sanityLimit).contains(output.total)
                && (output.means + output.scatter).allSatisfy { abs($0) < sanityLimit }
        }
        guard fits, decoded.count == count else { return nil }
        outputs = decoded
    }

    /// The moments with the precision of floats, which halves the text. Nil if one is not finite.
    package var json: String? {
        func text(_ numbers: [Double]) -> String { "[" + numbers.map { "\(Float($0))" }.joined(separator: ",") + "]" }
        let allNumbers = outputs.flatMap { output -> [Double] in [output.total] + output.means + output.scatter }
        guard allNumbers.allSatisfy({ Float($0).isFinite }) else { return nil }
        let objects = outputs.map {
            #"{"means":\#(text($0.means)),"scatter":\#(text($0.scatter)),"total":\#(Float($0.total))}"#
        }
        return "[" + objects.joined(separator: ",") + "]"
    }
}
