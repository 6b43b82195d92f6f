class CreateOrders < ActiveRecord::Migration[7.2]
  def change
    create_table :orders do |t|
      t.integer :shipments, null: false, default: 0
      t.string :shipped_by
      t.datetime :shipped_at
      t.timestamps
    end
  end
end
