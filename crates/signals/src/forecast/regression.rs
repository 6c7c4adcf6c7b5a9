//! An online linear regression with exponential forgetting.

/// The decay of a row per step: a half-life of 346 steps, a little over a day at five minutes.
const DECAY: f64 = 0.998;
/// The ridge penalty, as a share of a column's own weight and the mean one. The columns are nearly collinear.
const RIDGE: f64 = 0.01;
/// Rate of the usual error.
const RATE: f64 = 0.01;

/// Weighted least squares with ridge and forgetting. A row weighs less the more it errs (Huber's weight with the mean
/// absolute error as its threshold), so that it leans to the median.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Regression {
    /// Lower triangle of the weighted products of columns.
    products: Vec<f64>,
    /// Weighted products of the columns with the target.
    targets: Vec<f64>,
    /// As last solved.
    coefficients: Vec<f64>,
    /// Mean absolute error.
    error: f64,
}

impl Regression {
    pub(super) fn new(columns: usize) -> Self {
        Self {
            products: vec![0.0; triangle(columns)],
            targets: vec![0.0; columns],
            coefficients: vec![0.0; columns],
            error: 0.0,
        }
    }

    pub(super) fn predict(&self, row: &[f64]) -> f64 {
        self.coefficients.iter().zip(row).map(|(a, b)| a * b).sum()
    }

    /// Learns a row and its target. Skips the row if its error overflows.
    pub(super) fn learn(&mut self, row: &[f64], target: f64) {
        let error = (target - self.predict(row)).abs();
        if !error.is_finite() {
            return;
        }
        if self.error == 0.0 {
            self.error = error;
        }
        self.error += RATE * (error - self.error);
        let weight = if error > self.error {
            self.error / error
        } else {
            1.0
        };
        let mut product = self.products.iter_mut();
        for (i, a) in row.iter().enumerate() {
            for (b, product) in row[..=i].iter().zip(product.by_ref()) {
                *product = *product * DECAY + weight * a * b;
            }
            self.targets[i] = self.targets[i] * DECAY + weight * a * target;
        }
    }

    /// Solves for the coefficients by Cholesky decomposition.
    pub(super) fn solve(&mut self) {
        let columns = self.targets.len();
        let mean = (0..columns)
            .map(|i| self.products[triangle(i) + i])
            .sum::<f64>()
            / columns as f64;
        let mut lower = self.products.clone();
        let mut solution = self.targets.clone();
        for i in 0..columns {
            let row = triangle(i);
            lower[row + i] += RIDGE * (lower[row + i] + mean) / 2.0;
            for j in 0..=i {
                let other = triangle(j);
                let known: f64 = (0..j).map(|k| lower[row + k] * lower[other + k]).sum();
                let rest = lower[row + j] - known;
                lower[row + j] = if i == j {
                    rest.sqrt()
                } else {
                    rest / lower[other + j]
                };
            }
            let known: f64 = (0..i).map(|k| lower[row + k] * solution[k]).sum();
            solution[i] = (solution[i] - known) / lower[row + i];
        }
        for i in (0..columns).rev() {
            let known: f64 = (i + 1..columns)
                .map(|k| lower[triangle(k) + i] * solution[k])
                .sum();
            solution[i] = (solution[i] - known) / lower[triangle(i) + i];
        }
        // Columns of only zeros have no solution; the old coefficients stay.
        if solution.iter().all(|value| value.is_finite()) {
            self.coefficients = solution;
        }
    }
}

/// Cells of the lower triangle above a row.
const fn triangle(row: usize) -> usize {
    row * (row + 1) / 2
}
