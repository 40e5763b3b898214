import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Coordinate descent equals a plain loop, and several workers reach the optimum.
@Suite struct CoordinateDescentTests {
    @Test(arguments: PlainLinearModel.Kind.allCases)
    func `one worker equals a loop over partial derivatives`(kind: PlainLinearModel.Kind) throws {
        let model = try PlainLinearModel(kind)
        let start = model.zeros.indices.map { Float($0 % 3) / 8 }
        var x = start.map { Double($0) }
        let curvature = kind == .logistic ? 0.25 : kind == .squared ? 1 : 0.5
        for _ in 0..<2 {
            for j in 0...model.features {
                let squares = model.rows.reduce(0.0) { $0 + $1[j] * $1[j] } / Double(model.rows.count)
                let (g, bound) = (model.gradient(x), curvature * squares + (j < model.features ? model.l2 : 0))
                for k in 0..<model.outputs { x[model.index(j, k)] -= g[model.index(j, k)] / bound }
            }
        }
        let result = try model.run("coordinate-descent") {
            $0.order = .sequential
            $0.stepSize = StepSize(nil)
            $0.startParameters = start
        }
        #expect(x.distance(to: result.parameters) < 1e-6)
        #expect(result.record.points.last?.epoch == 2)
    }

    @Test func `several workers reach the optimum, and every update has a staleness`() throws {
        let model = try PlainLinearModel(.logistic, rows: 60, l2: 0.2)
        let result = try model.run("coordinate-descent", workers: 3) {
            $0.epochs = 150
            $0.evaluationsPerEpoch = 0
            $0.stepSize = StepSize(0.5)
        }
        #expect(model.slope(at: result) < 1e-6)
        #expect(result.record.staleness.all.count == 150 * 8)
    }

    @Test func `a feature in no row stays at zero, and the hinge loss is refused`() throws {
        let rows = try fewRows(6, features: 40)
        let algorithm = Algorithm(CoordinateDescent.self)
        let result = try train(rows) { $0.algorithm = algorithm }
        #expect(result.record.status == .completed && result.model.weights[39] == 0 && result.model.weights[0] != 0)
        #expect(throws: InputError.self) { try train(rows) { ($0.algorithm, $0.objective.loss) = (algorithm, .hinge) } }
    }
}
