import Datasets
import Foundation
import Objectives
import Platform
import TestSupport
import Testing

@Suite struct SoftmaxModelTests {
    private static let text = """
        solver_type MCSVM_CS
        nr_class 3
        label 4 -1 7
        nr_feature 2
        bias -1
        w
        1 2 3
        -4 0.5 6e-3

        """

    private func read(_ text: String) throws -> SavedModel {
        let scratch = try Scratch()
        let path = try scratch.file("model", text)
        do { return try SavedModel(contentsOf: path) } catch {
            throw InputError(
                at: error.place.replacing(path, with: "m"), found: error.found, expected: error.expected)
        }
    }

    private func softmax(_ text: String) throws -> SoftmaxModel {
        let model: SoftmaxModel? = if case .softmax(let found) = try read(text) { found } else { nil }
        return try #require(model, "another kind of model")
    }

    @Test func `a model survives its file, with an intercept and without`() throws {
        for (intercept, parameters) in [
            (false, [1, 2, 3, -4, 0.5, 6e-3]), (true, [1, 2, 3, -4, 0.5, 6e-3, 0, 8, -9]),
        ]
            as [(Bool, [Float])]
        {
            let model = SoftmaxModel(labels: [4, -1, 7], features: 2, intercept: intercept, parameters: parameters)
            #expect(try softmax(model.libLinearText()) == model)
            if !intercept { #expect(try softmax(Self.text) == model) }
        }
        let model = SoftmaxModel(labels: [0.5, 1], features: 0, intercept: true, parameters: [1, 2])
        #expect(throws: InputError.self) { try model.libLinearText() }
    }

    /// LIBLINEAR reads only the first column of two. Here both scores of the first feature are positive.
    @Test func `the first column of a model of two classes decides alone`() throws {
        let model = SoftmaxModel(labels: [4, 7], features: 2, intercept: true, parameters: [1, 4, -2, -3, 5, 5])
        let text = try model.libLinearText()
        #expect(text.hasSuffix("w\n-1.5 1.5 \n0.5 -0.5 \n0.0 0.0 \n"))
        #expect(try softmax(text).libLinearText() == text)
    }

    /// LIBLINEAR's solvers 0 to 3 and 5 to 7 with more than two classes.
    @Test(arguments: [
        ("L2R_LR", LossKind.logistic), ("L2R_L2LOSS_SVC_DUAL", .hinge), ("L2R_L2LOSS_SVC", .hinge),
        ("L2R_L1LOSS_SVC_DUAL", .hinge), ("L1R_L2LOSS_SVC", .hinge), ("L1R_LR", .logistic), ("L2R_LR_DUAL", .logistic),
    ])
    func `a model of several classes may have been learned class by class`(solver: String, loss: LossKind) throws {
        let model = try softmax(Self.text.replacing("MCSVM_CS", with: solver))
        #expect(model.labels == [4, -1, 7] && model.parameters == [1, 2, 3, -4, 0.5, 6e-3])
        #expect(model.oneVersusRest == loss)
        #expect(try softmax(model.libLinearText()) == model)
        #expect(throws: InputError.self) { try read(Self.text.replacing("MCSVM_CS", with: "L2R_L2LOSS_SVR")) }
    }

    @Test func `a model file that is none is refused with its line`() throws {
        for (old, new, place) in [
            ("nr_class 3", "nr_class 2", "m:2"), ("label 4 -1 7", "label 4 4 7", "m:3"),
            ("label 4 -1 7", "label 4 0.5 7", "m:3"), ("nr_feature 2", "nr_feature 3", "m"),
            ("1 2 3", "1 2", "m:7"), ("1 2 3", "1 2 3 4", "m:7"), ("1 2 3", "1 x 3", "m:7"), ("6e-3", "nan", "m:8"),
            ("bias -1", "bias 1", "m"), ("bias -1\n", "", "m"),
        ] {
            let error = #expect(throws: InputError.self) { try read(Self.text.replacing(old, with: new)) }
            #expect(error?.place == place, "\(new)")
        }
    }
}
