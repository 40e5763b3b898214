// Makes the content of `--gradient-out`. The main thread uses this code after a run.

internal import Losses
package import Platform

extension TrainingResult {
    /// Returns the gradient over all training rows, in the order of the parameters.
    package func gradient(of problem: any MinibatchProblem, team: WorkerTeam) throws(InputError) -> [Float] {
        var gradient = [Double](repeating: 0, count: problem.parameterCount)
        _ = try problem.makeEvaluator(team: team).evaluate(parameters.span, .gradient, gradient: &gradient)
        return gradient.map(Float.init)
    }
}
